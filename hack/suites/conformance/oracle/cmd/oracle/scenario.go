package main

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	internalcache "k8s.io/kubernetes/pkg/scheduler/backend/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// status is the answer of a plugin.
type status struct {
	Code    string   `json:"code"`
	Plugin  string   `json:"plugin,omitempty"`
	Reasons []string `json:"reasons,omitempty"`
}

// outcome is what one attempt to schedule a pod gives.
type outcome struct {
	Pod                  string                      `json:"pod"`
	Error                string                      `json:"error,omitempty"`
	NumNodes             int                         `json:"numNodes"`
	Message              string                      `json:"message,omitempty"`
	PreFilterMessage     string                      `json:"preFilterMessage,omitempty"`
	UnschedulablePlugins []string                    `json:"unschedulablePlugins,omitempty"`
	Nodes                map[string]*status          `json:"nodes,omitempty"`
	AbsentNodes          *status                     `json:"absentNodes,omitempty"`
	Feasible             []string                    `json:"feasible,omitempty"`
	Scores               map[string]map[string]int64 `json:"scores,omitempty"`
	Totals               map[string]int64            `json:"totals,omitempty"`
	Best                 []string                    `json:"best,omitempty"`
	Chosen               string                      `json:"chosen,omitempty"`
	NominatedNode        string                      `json:"nominatedNode,omitempty"`
	PostFilter           *status                     `json:"postFilter,omitempty"`
	Victims              []string                    `json:"victims,omitempty"`
}

func answerScenario(ctx context.Context, doc *document) error {
	admitter := &admitter{}
	objects, err := admitter.admitAll(doc.Objects)
	if err != nil {
		return err
	}
	pods, err := admitter.admitAll(doc.Pods)
	if err != nil {
		return err
	}
	c, err := newCluster(ctx, doc.Config, objects)
	if err != nil {
		return err
	}
	before, err := nodesBefore(doc)
	if err != nil {
		return err
	}
	expect := []*outcome{}
	for i, obj := range pods {
		pod, ok := obj.(*v1.Pod)
		if !ok {
			return fmt.Errorf("%T among the pods", obj)
		}
		result, err := c.attempt(ctx, pod)
		if err != nil {
			return fmt.Errorf("%s: %w", pod.Name, err)
		}
		expect = append(expect, result)
		node := result.Chosen
		if before != nil {
			node = before[i]
		}
		if node != "" {
			placed := pod.DeepCopy()
			placed.Spec.NodeName = node
			placed.Status.Phase = v1.PodRunning
			if err := c.set(placed); err != nil {
				return err
			}
		}
	}
	doc.Expect, err = json.Marshal(expect)
	return err
}

// attempt adds a pod and tries to schedule it. The pod stays pending.
func (c *cluster) attempt(ctx context.Context, pod *v1.Pod) (*outcome, error) {
	if err := c.set(pod); err != nil {
		return nil, err
	}
	out := &outcome{Pod: pod.Namespace + "/" + pod.Name}
	profile := c.sched.Profiles[pod.Spec.SchedulerName]
	if profile == nil {
		out.Error = fmt.Sprintf("profile not found for scheduler name %q", pod.Spec.SchedulerName)
		return out, nil
	}
	snapshot, ok := profile.SnapshotSharedLister().(*internalcache.Snapshot)
	if !ok {
		return nil, fmt.Errorf("unexpected snapshot %T", profile.SnapshotSharedLister())
	}
	if err := c.sched.Cache.UpdateSnapshot(klog.FromContext(ctx), snapshot); err != nil {
		return nil, err
	}
	nodes, err := snapshot.List()
	if err != nil {
		return nil, err
	}
	out.NumNodes = len(nodes)
	info, err := framework.NewPodInfo(pod)
	if err != nil {
		return nil, err
	}
	state := framework.NewCycleState()
	state.Write(framework.PodsToActivateKey, framework.NewPodsToActivate())
	seen := &observer{Framework: profile, rejected: map[string]*fwk.Status{}, passed: map[string]fwk.NodeInfo{}}
	result, err := c.sched.SchedulePod(ctx, seen, state, toSchedule(info))
	fit, isFit := err.(*framework.FitError)
	switch {
	case err == nil:
		if seen.scores == nil { // a single node
			err = seen.scoreAll(ctx, state, pod)
		}
		seen.describe(out)
		if err != nil {
			out.Error = err.Error()
			break
		}
		out.score(seen.scores)
		if !slices.Contains(out.Best, result.SuggestedHost) {
			return nil, fmt.Errorf("the scheduler takes %s, which is none of %v", result.SuggestedHost, out.Best)
		}
	case isFit:
		err = c.explain(ctx, out, seen, state, pod, fit)
		if err != nil {
			return nil, err
		}
	case out.NumNodes == 0:
		out.Message = err.Error()
	case seen.preScoreFailed:
		seen.describe(out)
		out.Error = "prescore\n" + err.Error()
	case seen.scoring:
		seen.describe(out)
		out.Error = err.Error()
	default:
		out.Error = err.Error()
	}
	return out, nil
}

// nodesBefore returns the nodes on which a recorded document has its pods; nil unless they are to be followed.
func nodesBefore(doc *document) ([]string, error) {
	if !*follow {
		return nil, nil
	}
	recorded := []outcome{}
	if err := json.Unmarshal(doc.Expect, &recorded); err != nil {
		return nil, fmt.Errorf("expectations to follow: %w", err)
	}
	nodes := make([]string, len(doc.Pods))
	for i := range recorded {
		nodes[i] = recorded[i].Chosen
	}
	return nodes, nil
}

// explain reports why a pod fits nowhere, and what is done about it.
func (c *cluster) explain(
	ctx context.Context, out *outcome, seen *observer, state fwk.CycleState, pod *v1.Pod, fit *framework.FitError,
) error {
	d := &fit.Diagnosis
	out.NumNodes = fit.NumAllNodes
	out.PreFilterMessage = d.PreFilterMsg
	out.UnschedulablePlugins = sets.List(d.UnschedulablePlugins)
	out.AbsentNodes = describe(d.NodeToStatus.AbsentNodesStatus())
	d.NodeToStatus.ForEachExplicitNode(func(name string, s *fwk.Status) {
		if out.Nodes == nil {
			out.Nodes = map[string]*status{}
		}
		out.Nodes[name] = describeNode(s)
	})
	if seen.HasPostFilterPlugins() {
		result, answer := seen.Framework.RunPostFilterPlugins(ctx, state, pod, d.NodeToStatus)
		d.PostFilterMsg = answer.Message()
		out.PostFilter = describe(answer)
		if answer.IsSuccess() && result != nil && result.NominatingInfo != nil {
			out.NominatedNode = result.NominatingInfo.NominatedNodeName
			out.Victims = slices.Sorted(slices.Values(c.victims))
		}
		c.victims = nil
		if err := c.settle(); err != nil {
			return err
		}
	}
	out.Message = fit.Error()
	return nil
}

func describe(s *fwk.Status) *status {
	return &status{Code: s.Code().String(), Plugin: s.Plugin(), Reasons: slices.Clone(s.Reasons())}
}

// describeNode sorts the reasons, which plugins give in no defined order.
func describeNode(s *fwk.Status) *status {
	out := describe(s)
	slices.Sort(out.Reasons)
	return out
}

func (o *outcome) score(scores []nodeScores) {
	o.Scores = map[string]map[string]int64{}
	o.Totals = map[string]int64{}
	for i, node := range scores {
		byPlugin := map[string]int64{}
		for _, s := range node.Scores {
			byPlugin[s.Name] = s.Score
		}
		o.Scores[node.Name] = byPlugin
		o.Totals[node.Name] = node.TotalScore
		if i == 0 || node.TotalScore > o.Totals[o.Best[0]] {
			o.Best = nil
		}
		if o.Best == nil || node.TotalScore == o.Totals[o.Best[0]] {
			o.Best = append(o.Best, node.Name)
		}
	}
	slices.Sort(o.Best)
	if len(o.Best) > 0 {
		o.Chosen = o.Best[0]
	}
}

// observer passes calls on to a profile and notes the answers.
type observer struct {
	framework.Framework
	lock           sync.Mutex
	narrowed       bool
	narrowing      sets.Set[string]
	rejected       map[string]*fwk.Status
	passed         map[string]fwk.NodeInfo
	scoring        bool
	preScoreFailed bool
	scores         []nodeScores
}

func (o *observer) RunPreFilterPlugins(
	ctx context.Context, state fwk.CycleState, pod *v1.Pod,
) (*preFilterResult, *fwk.Status, sets.Set[string]) {
	result, answer, plugins := o.Framework.RunPreFilterPlugins(ctx, state, pod)
	o.narrowed, o.narrowing = !result.AllNodes(), plugins.Clone() // the scheduler adds to its set
	return result, answer, plugins
}

func (o *observer) RunFilterPluginsWithNominatedPods(
	ctx context.Context, state fwk.CycleState, pod *v1.Pod, node fwk.NodeInfo,
) *fwk.Status {
	answer := o.Framework.RunFilterPluginsWithNominatedPods(ctx, state, pod, node)
	o.lock.Lock()
	defer o.lock.Unlock()
	name := node.Node().Name
	delete(o.rejected, name)
	delete(o.passed, name)
	if answer.IsSuccess() {
		o.passed[name] = node
	} else {
		o.rejected[name] = answer
	}
	return answer
}

func (o *observer) RunPreScorePlugins(ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo) *fwk.Status {
	o.scoring = true
	answer := o.Framework.RunPreScorePlugins(ctx, state, pod, nodes)
	o.preScoreFailed = !answer.IsSuccess()
	return answer
}

func (o *observer) RunScorePlugins(
	ctx context.Context, state fwk.CycleState, pod *v1.Pod, nodes []fwk.NodeInfo,
) ([]nodeScores, *fwk.Status) {
	scores, answer := o.Framework.RunScorePlugins(ctx, state, pod, nodes)
	o.scores = scores
	return scores, answer
}

// scoreAll gives the scores that the scheduler left out.
func (o *observer) scoreAll(ctx context.Context, state fwk.CycleState, pod *v1.Pod) error {
	var nodes []fwk.NodeInfo
	for _, node := range o.passed {
		nodes = append(nodes, node)
	}
	if answer := o.RunPreScorePlugins(ctx, state, pod, nodes); !answer.IsSuccess() {
		return fmt.Errorf("prescore\n%w", answer.AsError())
	}
	_, answer := o.RunScorePlugins(ctx, state, pod, nodes)
	return answer.AsError()
}

// describe reports what the filters gave for a pod that fits somewhere.
func (o *observer) describe(out *outcome) {
	plugins := sets.New[string]()
	absent := framework.NewDefaultNodeToStatus().AbsentNodesStatus()
	out.AbsentNodes = describe(absent)
	if o.narrowed {
		out.AbsentNodes.Reasons = []string{fmt.Sprintf("node(s) didn't satisfy plugin(s) %v", sets.List(o.narrowing))}
		plugins = plugins.Union(o.narrowing)
	}
	for name, answer := range o.rejected {
		if out.Nodes == nil {
			out.Nodes = map[string]*status{}
		}
		out.Nodes[name] = describeNode(answer)
		plugins.Insert(answer.Plugin())
	}
	for name := range o.passed {
		out.Feasible = append(out.Feasible, name)
	}
	slices.Sort(out.Feasible)
	if len(plugins) > 0 {
		out.UnschedulablePlugins = sets.List(plugins)
	}
}
