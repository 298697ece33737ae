package targets

import (
	"path"

	"github.com/prometheus/common/model"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// An object is a pod, node or namespace that has been converted to labels.
type object struct {
	key    string             // the source of a pod, or the name of another object
	labels []telemetry.Labels // the targets of a pod, or the one set that is attached; nil: it is deleted
}

// GetObjectMeta lets client-go keep objects by key while it receives a list.
func (o *object) GetObjectMeta() metav1.Object { return &metav1.ObjectMeta{Name: o.key} }

// A converter converts the items of one watch to objects.
type converter struct {
	host      string // host of all pods, which makes their sources unique among watches; "": any
	marksHost bool   // targets get owner.PodHostLabel
}

func (c converter) convertItem(item any) *object {
	set := model.LabelSet{}
	switch x := item.(type) {
	case *corev1.Pod:
		set = podLabels(x)
		if c.marksHost {
			set[owner.PodHostLabel] = model.LabelValue(x.Spec.NodeName)
		}
		return &object{path.Join("pod", x.Namespace, x.Name, c.host), targetlist.Pack(set, listPorts(x))}
	case *metav1.PartialObjectMetadata:
		return &object{key: x.Name}
	case *corev1.Node:
		set[metaPrefix+"node_name"] = model.LabelValue(x.Name)
		return convertAttached("node", &x.ObjectMeta, set)
	case *corev1.Namespace:
		return convertAttached("namespace", &x.ObjectMeta, set)
	}
	return item.(*object)
}

func convertAttached(kind string, m *metav1.ObjectMeta, set model.LabelSet) *object {
	addMapLabels(set, kind+"_label", m.Labels)
	addMapLabels(set, kind+"_annotation", m.Annotations)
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

// A forwardingStore is a stateless cache.TransformingStore that passes each change to a function.
type forwardingStore struct {
	receive func(change)
	converter
}

// Add forwards a new item.
func (s forwardingStore) Add(item any) error {
	s.receive(change{event: "add", objects: []*object{s.convertItem(item)}})
	return nil
}

// Update forwards a changed item.
func (s forwardingStore) Update(item any) error {
	s.receive(change{event: "update", objects: []*object{s.convertItem(item)}})
	return nil
}

// Delete forwards the key of a deleted item.
func (s forwardingStore) Delete(item any) error {
	s.receive(change{event: "delete", objects: []*object{{key: s.convertItem(item).key}}})
	return nil
}

// Replace forwards a complete list.
func (s forwardingStore) Replace(items []any, _ string) error {
	objects := make([]*object, len(items))
	for i, item := range items {
		objects[i] = s.convertItem(item)
	}
	s.receive(change{event: "add", objects: objects, isComplete: true})
	return nil
}

// Resync is a no-op.
func (forwardingStore) Resync() error { return nil }

// Transformer makes client-go convert the items of a streamed list as they arrive.
func (s forwardingStore) Transformer() cache.TransformFunc {
	return func(item any) (any, error) { return s.convertItem(item), nil }
}
