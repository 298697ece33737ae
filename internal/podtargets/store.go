package podtargets

import (
	"github.com/prometheus/common/model"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/internal/targetlist"
	"github.com/divvy-collector/divvy/telemetry"
)

// An object is a pod, node or namespace that has been converted to labels.
type object struct {
	key    string             // the source of a pod, or the name of another object
	labels []telemetry.Labels // the targets of a pod, or the one set that is attached; nil: it is deleted
}

// GetObjectMeta lets client-go keep objects by key while it receives a list.
func (o *object) GetObjectMeta() metav1.Object { return &metav1.ObjectMeta{Name: o.key} }

func formatSource(namespace, pod string) string { return "pod/" + namespace + "/" + pod }

// convert returns the object for an item of a watch.
func convert(item any) *object {
	set := model.LabelSet{}
	switch x := item.(type) {
	case *corev1.Pod:
		return &object{formatSource(x.Namespace, x.Name), targetlist.Pack(podLabels(x), listPorts(x))}
	case *corev1.Node:
		set[meta+"node_name"] = model.LabelValue(x.Name)
		return convertAttached("node", &x.ObjectMeta, set)
	case *corev1.Namespace:
		return convertAttached("namespace", &x.ObjectMeta, set)
	}
	return item.(*object)
}

func convertAttached(kind string, m *metav1.ObjectMeta, set model.LabelSet) *object {
	addAll(set, kind+"_label", m.Labels)
	addAll(set, kind+"_annotation", m.Annotations)
	return &object{m.Name, targetlist.Pack(nil, []model.LabelSet{set})}
}

// A change has the objects that a watch has received.
type change struct {
	event      string // add, update or delete
	objects    []*object
	isComplete bool // the watch has no other objects
}

func (c change) listKeys() map[string]bool {
	keys := make(map[string]bool, len(c.objects))
	for _, o := range c.objects {
		keys[o.key] = true
	}
	return keys
}

// A store is a cache.TransformingStore that keeps nothing, and passes each change to a function.
type store func(change)

// Add passes a new item on.
func (s store) Add(item any) error {
	s(change{event: "add", objects: []*object{convert(item)}})
	return nil
}

// Update passes a changed item on.
func (s store) Update(item any) error {
	s(change{event: "update", objects: []*object{convert(item)}})
	return nil
}

// Delete passes the key of an item on.
func (s store) Delete(item any) error {
	s(change{event: "delete", objects: []*object{{key: convert(item).key}}})
	return nil
}

// Replace passes a complete list on.
func (s store) Replace(items []any, _ string) error {
	objects := make([]*object, len(items))
	for i, item := range items {
		objects[i] = convert(item)
	}
	s(change{event: "add", objects: objects, isComplete: true})
	return nil
}

// Resync does nothing.
func (store) Resync() error { return nil }

// Transformer makes client-go convert the items of a streamed list as they arrive.
func (store) Transformer() cache.TransformFunc {
	return func(item any) (any, error) { return convert(item), nil }
}
