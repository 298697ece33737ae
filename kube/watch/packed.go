package watch

import (
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

// A message is a pointer to a Kubernetes object of type T.
type message[T any] interface {
	*T
	metav1.Object
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

// A packed is an object in one string, which takes about a quarter of the memory of its structs and
// has no pointers for the garbage collector to follow. Readers never see one.
//
//	| namespace | 0 | name | 0 | resource version | 0 | the other fields in protobuf |
type packed[T any, P message[T]] string

// A packedObject is a packed of any type.
type packedObject interface {
	decode() any
	mayContain(text string) bool
}

// packObject encodes an object of type P, and returns any other value unchanged.
func packObject[T any, P message[T]](obj any) (any, error) {
	m, ok := obj.(P)
	if !ok || strings.ContainsRune(m.GetNamespace()+m.GetName()+m.GetResourceVersion(), 0) {
		return obj, nil
	}

	rest := P(new(*m))
	setIdentity(rest, "", "", "")
	encoded, err := rest.Marshal()

	text := m.GetNamespace() + "\x00" + m.GetName() + "\x00" + m.GetResourceVersion() + "\x00" + string(encoded)
	return packed[T, P](text), err
}

// setIdentity sets the fields that precede the protobuf. It copies them, because a reader that kept
// one would keep the whole packed object.
func setIdentity(m metav1.Object, namespace, name, version string) {
	m.SetNamespace(strings.Clone(namespace))
	m.SetName(strings.Clone(name))
	m.SetResourceVersion(strings.Clone(version))
}

func (p packed[T, P]) splitFields() []string { return strings.SplitN(string(p), "\x00", 4) }

// GetObjectMeta returns the fields that client-go reads.
func (p packed[T, P]) GetObjectMeta() metav1.Object {
	fields := p.splitFields()
	return &metav1.ObjectMeta{Namespace: fields[0], Name: fields[1], ResourceVersion: fields[2]}
}

func (p packed[T, P]) decode() any {
	fields := p.splitFields()
	m := P(new(T))
	if err := m.Unmarshal([]byte(fields[3])); err != nil {
		panic("BUG: decode a packed object: " + err.Error())
	}
	setIdentity(m, fields[0], fields[1], fields[2])
	return m
}

// mayContain returns false only if no field of the object has the text.
func (p packed[T, P]) mayContain(text string) bool { return strings.Contains(string(p), text) }

// unpackObject decodes a packed object, also inside a tombstone.
func unpackObject(obj any) any {
	switch x := obj.(type) {
	case cache.DeletedFinalStateUnknown:
		x.Obj = unpackObject(x.Obj)
		return x
	case packedObject:
		return x.decode()
	}
	return obj
}

// A packedInformer gives its readers the objects that its cache has packed.
type packedInformer struct {
	cache.SharedIndexInformer
	indexes cache.Indexers // of the resource, for unpacked objects
}

func (i packedInformer) GetStore() cache.Store { return i.GetIndexer() }

func (i packedInformer) GetIndexer() cache.Indexer {
	return packedIndexer{i.SharedIndexInformer.GetIndexer(), i.indexes}
}

func (i packedInformer) AddEventHandler(h cache.ResourceEventHandler) (cache.ResourceEventHandlerRegistration, error) {
	return i.SharedIndexInformer.AddEventHandler(unpackingHandler{h})
}

func (i packedInformer) AddEventHandlerWithResyncPeriod(
	h cache.ResourceEventHandler, period time.Duration,
) (cache.ResourceEventHandlerRegistration, error) {
	return i.SharedIndexInformer.AddEventHandlerWithResyncPeriod(unpackingHandler{h}, period)
}

func (i packedInformer) AddEventHandlerWithOptions(
	h cache.ResourceEventHandler, o cache.HandlerOptions,
) (cache.ResourceEventHandlerRegistration, error) {
	return i.SharedIndexInformer.AddEventHandlerWithOptions(unpackingHandler{h}, o)
}

func (i packedInformer) AddIndexers(indexers cache.Indexers) error {
	return i.SharedIndexInformer.AddIndexers(adaptIndexes(indexers, i.indexes))
}

type unpackingHandler struct{ next cache.ResourceEventHandler }

func (h unpackingHandler) OnAdd(obj any, isInitial bool) { h.next.OnAdd(unpackObject(obj), isInitial) }

func (h unpackingHandler) OnUpdate(old, obj any) {
	h.next.OnUpdate(unpackObject(old), unpackObject(obj))
}

func (h unpackingHandler) OnDelete(obj any) { h.next.OnDelete(unpackObject(obj)) }
