//go:build !since138

package main

import "k8s.io/apimachinery/pkg/runtime"

// watched returns an object in the type that the scheduler's informer holds.
func watched(obj runtime.Object) (runtime.Object, error) { return obj, nil }
