package main

import (
	"encoding/json"
	"fmt"
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	clientscheme "k8s.io/client-go/kubernetes/scheme"
	corev1 "k8s.io/kubernetes/pkg/apis/core/v1"
)

var firstCreation = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// strict refuses a field that this version does not have: without it, the document would ask another question.
var strict = serializer.NewCodecFactory(clientscheme.Scheme, serializer.EnableStrict).UniversalDeserializer()

// admitter turns manifests into objects as the API server would store them. It numbers those without a uid, in order.
type admitter struct {
	count   int
	started *metav1.Time // when placed pods started that do not say so
}

// admit decodes a manifest, applies defaults and gives it an identity: that of an earlier state, if there is one.
func (a *admitter) admit(raw json.RawMessage, earlier runtime.Object) (runtime.Object, error) {
	obj, _, err := strict.Decode(raw, nil, nil)
	if err != nil {
		return nil, fmt.Errorf("manifest: %w", err)
	}
	switch o := obj.(type) {
	case *v1.Pod:
		corev1.SetObjectDefaults_Pod(o)
		if o.Spec.Priority == nil {
			o.Spec.Priority = new(int32)
		}
		if o.Status.Phase == "" {
			o.Status.Phase = v1.PodPending
			if o.Spec.NodeName != "" {
				o.Status.Phase = v1.PodRunning
			}
		}
		if o.Spec.NodeName != "" && o.Status.StartTime == nil {
			o.Status.StartTime = a.started
		}
	case *v1.PersistentVolume:
		corev1.SetObjectDefaults_PersistentVolume(o)
	case *v1.PersistentVolumeClaim:
		corev1.SetObjectDefaults_PersistentVolumeClaim(o)
	}
	m, err := meta.Accessor(obj)
	if err != nil {
		return nil, err
	}
	if m.GetUID() == "" && earlier != nil {
		old, err := meta.Accessor(earlier)
		if err != nil {
			return nil, err
		}
		a.count++ // counts nevertheless
		m.SetUID(old.GetUID())
		m.SetCreationTimestamp(old.GetCreationTimestamp())
	}
	if m.GetUID() == "" {
		a.count++
		m.SetUID(types.UID(fmt.Sprintf("00000000-0000-4000-8000-%012d", a.count)))
	}
	if stamp := m.GetCreationTimestamp(); stamp.IsZero() {
		m.SetCreationTimestamp(metav1.NewTime(firstCreation.Add(time.Duration(a.count) * time.Second)))
	}
	return obj, nil
}

// admitAll admits a list of manifests and replaces them by what is stored.
func (a *admitter) admitAll(raws []json.RawMessage) ([]runtime.Object, error) {
	var out []runtime.Object
	for i := range raws {
		obj, err := a.replace(&raws[i], nil)
		if err != nil {
			return nil, err
		}
		out = append(out, obj)
	}
	return out, nil
}

// replace admits one manifest and replaces it by what is stored.
func (a *admitter) replace(raw *json.RawMessage, earlier runtime.Object) (runtime.Object, error) {
	obj, err := a.admit(*raw, earlier)
	if err != nil {
		return nil, err
	}
	*raw, err = json.Marshal(obj)
	return obj, err
}
