package main

import (
	"reflect"
	"slices"
	"strconv"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/informers/apps"
	"k8s.io/client-go/informers/core"
	"k8s.io/client-go/informers/internalinterfaces"
	"k8s.io/client-go/informers/policy"
	"k8s.io/client-go/informers/resource"
	"k8s.io/client-go/informers/scheduling"
	"k8s.io/client-go/informers/storage"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
)

// factory hands out informers that are filled directly and call their handlers at once, so that nothing has to be waited for.
type factory struct {
	informers.SharedInformerFactory
	client kubernetes.Interface
	lock   sync.Mutex
	made   map[reflect.Type]*informer
}

func newFactory(client kubernetes.Interface) *factory {
	return &factory{
		SharedInformerFactory: informers.NewSharedInformerFactory(client, 0),
		client:                client,
		made:                  map[reflect.Type]*informer{},
	}
}

func (f *factory) Apps() apps.Interface             { return apps.New(f, "", nil) }
func (f *factory) Core() core.Interface             { return core.New(f, "", nil) }
func (f *factory) Policy() policy.Interface         { return policy.New(f, "", nil) }
func (f *factory) Resource() resource.Interface     { return resource.New(f, "", nil) }
func (f *factory) Scheduling() scheduling.Interface { return scheduling.New(f, "", nil) }
func (f *factory) Storage() storage.Interface       { return storage.New(f, "", nil) }

// InformerFor returns the informer for objects like obj.
func (f *factory) InformerFor(obj runtime.Object, create internalinterfaces.NewInformerFunc) cache.SharedIndexInformer {
	f.lock.Lock()
	defer f.lock.Unlock()
	kind := reflect.TypeOf(obj)
	if f.made[kind] == nil {
		f.made[kind] = &informer{SharedIndexInformer: create(f.client, 0)}
	}
	return f.made[kind]
}

// of returns the informer for objects like obj; nil if nobody asked for it.
func (f *factory) of(obj runtime.Object) *informer {
	f.lock.Lock()
	defer f.lock.Unlock()
	return f.made[reflect.TypeOf(obj)]
}

type informer struct {
	cache.SharedIndexInformer
	handlers []cache.ResourceEventHandler
	version  int
}

// registration is the answer to a new handler, which has seen everything already.
type registration struct {
	cache.ResourceEventHandlerRegistration
}

func (registration) HasSynced() bool                                              { return true }
func (*informer) HasSynced() bool                                                 { return true }
func (*informer) RemoveEventHandler(cache.ResourceEventHandlerRegistration) error { return nil }

func (i *informer) AddEventHandler(handler cache.ResourceEventHandler) (cache.ResourceEventHandlerRegistration, error) {
	i.handlers = append(i.handlers, handler)
	for _, obj := range i.GetStore().List() {
		handler.OnAdd(obj, true)
	}
	return registration{}, nil
}

func (i *informer) AddEventHandlerWithResyncPeriod(
	handler cache.ResourceEventHandler, _ time.Duration,
) (cache.ResourceEventHandlerRegistration, error) {
	return i.AddEventHandler(handler)
}

func (i *informer) AddEventHandlerWithOptions(
	handler cache.ResourceEventHandler, _ cache.HandlerOptions,
) (cache.ResourceEventHandlerRegistration, error) {
	return i.AddEventHandler(handler)
}

// set stores an object as a new version and tells everybody.
func (i *informer) set(obj runtime.Object) error {
	obj = obj.DeepCopyObject()
	m, err := meta.Accessor(obj)
	if err != nil {
		return err
	}
	i.version++
	m.SetResourceVersion(strconv.Itoa(i.version))
	old, exists, err := i.GetStore().Get(obj)
	if err != nil {
		return err
	}
	if err := i.GetStore().Update(obj); err != nil {
		return err
	}
	for _, handler := range slices.Clone(i.handlers) {
		if exists {
			handler.OnUpdate(old, obj)
		} else {
			handler.OnAdd(obj, false)
		}
	}
	return nil
}

// remove takes an object out and tells everybody.
func (i *informer) remove(obj runtime.Object) error {
	old, exists, err := i.GetStore().Get(obj)
	if err != nil || !exists {
		return err
	}
	if err := i.GetStore().Delete(obj); err != nil {
		return err
	}
	for _, handler := range slices.Clone(i.handlers) {
		handler.OnDelete(old)
	}
	return nil
}
