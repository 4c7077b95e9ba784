//go:build !since136

package main

import (
	v1 "k8s.io/api/core/v1"
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

// toSchedule returns a pod as SchedulePod takes it.
func toSchedule(info *framework.PodInfo) *v1.Pod { return info.Pod }
