//go:build !since137

package main

import (
	v1 "k8s.io/api/core/v1"
	fwk "k8s.io/kube-scheduler/framework"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// podChange returns the events that an update of a pod is.
func podChange(before, after, _ *v1.Pod) []fwk.ClusterEvent {
	return framework.PodSchedulingPropertiesChange(after, before)
}

// unroll returns a registration as it is.
func unroll(e fwk.ClusterEventWithHint) []fwk.ClusterEventWithHint {
	return []fwk.ClusterEventWithHint{e}
}

// implied returns what a plugin waits for without registering it: who waits for new nodes waits for changed taints, too.
func implied(events []fwk.ClusterEventWithHint) []fwk.ClusterEventWithHint {
	added, taints := false, false
	for _, e := range events {
		if e.Event.Resource == fwk.Node {
			added = added || e.Event.ActionType&fwk.Add != 0
			taints = taints || e.Event.ActionType&fwk.UpdateNodeTaint != 0
		}
	}
	if !added || taints {
		return nil
	}
	return []fwk.ClusterEventWithHint{{Event: fwk.ClusterEvent{Resource: fwk.Node, ActionType: fwk.UpdateNodeTaint}}}
}
