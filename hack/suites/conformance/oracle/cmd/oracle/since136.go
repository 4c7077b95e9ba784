//go:build since136

package main

import (
	"k8s.io/client-go/tools/cache"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// toSchedule returns a pod as SchedulePod takes it.
func toSchedule(info *framework.PodInfo) *framework.QueuedPodInfo {
	return &framework.QueuedPodInfo{PodInfo: info}
}

func (registration) HasSyncedChecker() cache.DoneChecker { return done{} }
func (*informer) HasSyncedChecker() cache.DoneChecker    { return done{} }

// done says that there is nothing to wait for.
type done struct{}

func (done) Name() string { return "done" }
func (done) Done() <-chan struct{} {
	closed := make(chan struct{})
	close(closed)
	return closed
}
