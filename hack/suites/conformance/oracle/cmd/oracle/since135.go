//go:build since135

package main

import (
	fwk "k8s.io/kube-scheduler/framework"
)

type (
	nodeScores      = fwk.NodePluginScores
	preFilterResult = fwk.PreFilterResult
)
