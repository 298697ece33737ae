package watch

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

// A packedPod is a trimmed pod in protobuf, which takes about a quarter of the memory of its structs
// and has no pointers for the garbage collector to follow. Readers never see one.
type packedPod struct {
	namespace, name, version, node string
	encoded                        []byte
}

// GetObjectMeta returns the fields that client-go reads.
func (p *packedPod) GetObjectMeta() metav1.Object {
	return &metav1.ObjectMeta{Namespace: p.namespace, Name: p.name, ResourceVersion: p.version}
}

// packPod trims and encodes a pod.
func packPod(obj any) (any, error) {
	obj, err := trimPod(obj)
	p, ok := obj.(*corev1.Pod)
	if !ok {
		return obj, err
	}
	encoded, err := p.Marshal()
	return &packedPod{p.Namespace, p.Name, p.ResourceVersion, p.Spec.NodeName, encoded}, err
}

// unpackPod decodes a packed pod, also inside a tombstone.
func unpackPod(obj any) any {
	switch x := obj.(type) {
	case cache.DeletedFinalStateUnknown:
		x.Obj = unpackPod(x.Obj)
		return x
	case *packedPod:
		pod := new(corev1.Pod)
		if err := pod.Unmarshal(x.encoded); err != nil {
			panic("BUG: decode a packed pod: " + err.Error())
		}
		return pod
	}
	return obj
}

// A podInformer gives its readers the pods that its cache has packed.
type podInformer struct{ cache.SharedIndexInformer }

func (i podInformer) GetStore() cache.Store { return i.GetIndexer() }

func (i podInformer) GetIndexer() cache.Indexer {
	return podIndexer{i.SharedIndexInformer.GetIndexer()}
}

func (i podInformer) AddEventHandler(h cache.ResourceEventHandler) (cache.ResourceEventHandlerRegistration, error) {
	return i.SharedIndexInformer.AddEventHandler(podHandler{h})
}

func (i podInformer) AddEventHandlerWithResyncPeriod(h cache.ResourceEventHandler, period time.Duration) (cache.ResourceEventHandlerRegistration, error) {
	return i.SharedIndexInformer.AddEventHandlerWithResyncPeriod(podHandler{h}, period)
}

func (i podInformer) AddEventHandlerWithOptions(h cache.ResourceEventHandler, o cache.HandlerOptions) (cache.ResourceEventHandlerRegistration, error) {
	return i.SharedIndexInformer.AddEventHandlerWithOptions(podHandler{h}, o)
}

func (i podInformer) AddIndexers(indexers cache.Indexers) error {
	wrapped := cache.Indexers{}
	for name, index := range indexers {
		wrapped[name] = func(obj any) ([]string, error) { return index(unpackPod(obj)) }
	}
	return i.SharedIndexInformer.AddIndexers(wrapped)
}

type podHandler struct{ next cache.ResourceEventHandler }

func (h podHandler) OnAdd(obj any, isInitial bool) { h.next.OnAdd(unpackPod(obj), isInitial) }
func (h podHandler) OnUpdate(old, obj any)         { h.next.OnUpdate(unpackPod(old), unpackPod(obj)) }
func (h podHandler) OnDelete(obj any)              { h.next.OnDelete(unpackPod(obj)) }

type podIndexer struct{ cache.Indexer }

func (x podIndexer) List() []any { return unpackPods(x.Indexer.List()) }

func (x podIndexer) Get(obj any) (any, bool, error) {
	item, exists, err := x.Indexer.Get(obj)
	return unpackPod(item), exists, err
}

func (x podIndexer) GetByKey(key string) (any, bool, error) {
	item, exists, err := x.Indexer.GetByKey(key)
	return unpackPod(item), exists, err
}

func (x podIndexer) Index(name string, obj any) ([]any, error) {
	items, err := x.Indexer.Index(name, obj)
	return unpackPods(items), err
}

func (x podIndexer) ByIndex(name, value string) ([]any, error) {
	items, err := x.Indexer.ByIndex(name, value)
	return unpackPods(items), err
}

func unpackPods(items []any) []any {
	for i, item := range items {
		items[i] = unpackPod(item)
	}
	return items
}
