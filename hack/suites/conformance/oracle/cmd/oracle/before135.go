//go:build !since135

package main

import (
	"k8s.io/kubernetes/pkg/scheduler/framework"
)

type (
	nodeScores      = framework.NodePluginScores
	preFilterResult = framework.PreFilterResult
)
