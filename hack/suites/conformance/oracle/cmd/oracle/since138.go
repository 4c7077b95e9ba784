//go:build since138

package main

import (
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/runtime"
	draapi "k8s.io/dynamic-resource-allocation/api"
)

// watched returns an object in the type that the scheduler's informer holds. Slices have one of their own.
func watched(obj runtime.Object) (runtime.Object, error) {
	slice, ok := obj.(*resourcev1.ResourceSlice)
	if !ok {
		return obj, nil
	}
	out := &draapi.ResourceSlice{}
	return out, draapi.Convert_v1_ResourceSlice_To_api_ResourceSlice(slice, out, nil)
}
