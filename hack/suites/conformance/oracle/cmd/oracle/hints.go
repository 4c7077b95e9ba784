package main

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/klog/v2"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// raised is an event and what the plugins that wait for it say.
type raised struct {
	Event   string            `json:"event"`
	Plugins map[string]string `json:"plugins"`
}

func answerHints(ctx context.Context, doc *document) error {
	admitter := &admitter{started: &metav1.Time{Time: time.Date(2026, 2, 1, 0, 0, 0, 0, time.UTC)}}
	objects, err := admitter.admitAll(doc.Objects)
	if err != nil {
		return err
	}
	obj, err := admitter.replace(&doc.Pod, nil)
	if err != nil {
		return err
	}
	pod, ok := obj.(*v1.Pod)
	if !ok {
		return fmt.Errorf("the pod is a %T", obj)
	}
	c, err := newCluster(ctx, doc.Config, objects)
	if err != nil {
		return err
	}
	profile := c.sched.Profiles[pod.Spec.SchedulerName]
	if profile == nil {
		return fmt.Errorf("no profile %q", pod.Spec.SchedulerName)
	}
	waiting, err := registrations(ctx, profile)
	if err != nil {
		return err
	}
	expect := [][]raised{}
	for i := range doc.Events {
		change := &doc.Events[i]
		before, after, err := change.admit(admitter)
		if err != nil {
			return err
		}
		events, err := classify(change, before, after, pod)
		if err != nil {
			return err
		}
		answers := []raised{}
		for _, event := range events {
			plugins := map[string]string{}
			for _, w := range waiting {
				if answer := w.ask(ctx, event, pod, before, after); answer != "" {
					plugins[w.plugin] = answer
				}
			}
			answers = append(answers, raised{Event: event.Label(), Plugins: plugins})
		}
		expect = append(expect, answers)
	}
	doc.Expect, err = json.Marshal(expect)
	return err
}

// admit returns both states of the object, nil where there is none.
func (c *change) admit(admitter *admitter) (before, after runtime.Object, err error) {
	if c.Old != nil {
		if before, err = admitter.replace(&c.Old, nil); err != nil {
			return nil, nil, err
		}
	}
	if c.New != nil {
		if after, err = admitter.replace(&c.New, before); err != nil {
			return nil, nil, err
		}
	}
	return before, after, nil
}

// classify returns the events that a change is.
func classify(c *change, before, after runtime.Object, pod *v1.Pod) ([]fwk.ClusterEvent, error) {
	actions := map[string]fwk.ActionType{"add": fwk.Add, "update": fwk.Update, "delete": fwk.Delete}
	action, ok := actions[c.Op]
	if !ok {
		return nil, fmt.Errorf("unknown change %q", c.Op)
	}
	resource := fwk.EventResource(c.Resource)
	switch {
	case c.Op == "update" && resource == fwk.Node:
		return framework.NodeSchedulingPropertiesChange(after.(*v1.Node), before.(*v1.Node)), nil
	case c.Op == "update" && resource == fwk.Pod:
		return podChange(before.(*v1.Pod), after.(*v1.Pod), pod), nil
	case resource == fwk.Pod:
		resource = framework.EventAssignedPodAdd.Resource
	}
	return []fwk.ClusterEvent{{Resource: resource, ActionType: action}}, nil
}

// waiter is a plugin and what it registers.
type waiter struct {
	plugin string
	events []fwk.ClusterEventWithHint
}

func registrations(ctx context.Context, profile framework.Framework) ([]waiter, error) {
	var out []waiter
	for _, extension := range profile.EnqueueExtensions() {
		events, err := extension.EventsToRegister(ctx)
		if err != nil {
			return nil, err
		}
		w := waiter{plugin: extension.Name()}
		for _, e := range events {
			w.events = append(w.events, unroll(e)...)
		}
		w.events = append(w.events, implied(events)...)
		out = append(out, w)
	}
	return out, nil
}

// ask returns the answer of the plugin; nothing if it does not wait for the event.
func (w *waiter) ask(ctx context.Context, event fwk.ClusterEvent, pod *v1.Pod, before, after runtime.Object) string {
	answer := ""
	for _, e := range w.events {
		if !framework.MatchClusterEvents(e.Event, event) {
			continue
		}
		hint, err := fwk.Queue, error(nil)
		if e.QueueingHintFn != nil {
			hint, err = e.QueueingHintFn(klog.FromContext(ctx), pod, untyped(before), untyped(after))
		}
		switch {
		case err != nil:
			return "Error"
		case hint == fwk.Queue:
			answer = hint.String()
		case answer == "":
			answer = hint.String()
		}
	}
	return answer
}

// untyped returns an object as the informers hand it on.
func untyped(obj runtime.Object) any {
	if obj == nil {
		return nil
	}
	return obj
}
