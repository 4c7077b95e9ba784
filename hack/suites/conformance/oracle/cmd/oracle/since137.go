//go:build since137

package main

import (
	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// podChange returns the events that an update of a pod is for the pod that waits.
func podChange(before, after, waiting *v1.Pod) []fwk.ClusterEvent {
	return framework.PodSchedulingPropertiesChange(after, before, after.UID == waiting.UID && after.Spec.NodeName == "")
}

// unroll splits a registration for pods into those for each kind of pod.
func unroll(e fwk.ClusterEventWithHint) []fwk.ClusterEventWithHint {
	if e.Event.Resource != fwk.Pod {
		return []fwk.ClusterEventWithHint{e}
	}
	var out []fwk.ClusterEventWithHint
	for _, event := range framework.UnrollPodEvent(e.Event) {
		split := e
		split.Event = event
		out = append(out, split)
	}
	return out
}

// implied returns what a plugin waits for without registering it: nothing.
func implied([]fwk.ClusterEventWithHint) []fwk.ClusterEventWithHint { return nil }
