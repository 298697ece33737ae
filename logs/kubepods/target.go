package kubepods

import (
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

// A container permanently identifies a container in the Kubernetes cluster.
type container struct{ namespace, pod, name, uid string }

// String returns NAMESPACE/POD:NAME.
func (c container) String() string { return c.namespace + "/" + c.pod + ":" + c.name }

// A Target is a container whose log is to be read.
type Target struct {
	container
	Key        owner.Key
	Discovered telemetry.Labels // the labels from discovery
	Stream     *logs.Stream     // the stream of its lines
	instance   string           // the container ID, if discovery provides it
	id         uint64           // the stable ID of the log
	host       owner.Place
}

// locator returns the keys that place t on the ring. Its fetch key is that of the container.
func (t *Target) locator() owner.Locator {
	return owner.Locator{Key: t.Key, Fetch: owner.Key(logID(t.uid, t.name)), Place: t.host}
}

// identityLabels has the labels that name a container. The first of each pair wins.
var identityLabels = [4][2]string{
	{"__pod_namespace__", "__meta_kubernetes_namespace"},
	{"__pod_name__", "__meta_kubernetes_pod_name"},
	{"__pod_container_name__", "__meta_kubernetes_pod_container_name"},
	{"__pod_uid__", "__meta_kubernetes_pod_uid"},
}

// keyLabels are the labels that form the key of a target. They match Grafana Alloy's, so that Alloy
// and divvy nodes agree on every owner.
var keyLabels = []string{
	"__meta_kubernetes_namespace", "__meta_kubernetes_pod_container_name",
	"__meta_kubernetes_pod_name", "__meta_kubernetes_pod_uid",
	"__pod_container_name__", "__pod_name__", "__pod_namespace__", "__pod_uid__",
	"container", "job", "namespace", "pod",
}

// Targets returns the containers of list, deduplicated by key, because discovery yields a target
// per port. job is the default job label. Targets that do not identify a container are left out.
func Targets(list []telemetry.Target, job string) (out []Target, leftOut int) {
	l, leftOut := new(Lister).List(list, job, false)
	for i := range l.entries {
		out = append(out, l.build(i))
	}
	return out, leftOut
}

// containerOf returns the container that a target names, or false if a part is missing.
func containerOf(t telemetry.Target) (c container, ok bool) {
	for i, part := range []*string{&c.namespace, &c.pod, &c.name, &c.uid} {
		for _, name := range identityLabels[i] {
			if *part == "" {
				*part = t.Get(name)
			}
		}
		if *part == "" {
			return c, false
		}
	}
	return c, true
}

// KeepMeta adds the labels that start with __ to the streams of the targets, for later stages.
func KeepMeta(list []Target) {
	for i := range list {
		b := labels.NewBuilder(list[i].Stream.Labels)
		list[i].Discovered.Range(func(l labels.Label) {
			if strings.HasPrefix(l.Name, "__") {
				b.Set(l.Name, l.Value)
			}
		})
		list[i].Stream = &logs.Stream{Labels: b.Labels()}
	}
}

// streamOf returns the labels that lines of a target get.
func streamOf(t telemetry.Target, c container, job string) *logs.Stream {
	b := labels.NewBuilder(t)
	t.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, "__") && l.Name != logs.LabelTenant {
			b.Del(l.Name)
		}
	})

	if t.Get("job") == "" {
		b.Set("job", job)
	}
	if t.Get("instance") == "" {
		b.Set("instance", c.String())
	}

	return &logs.Stream{Labels: b.Labels().Copy()} // the builder leaves room for the deleted labels
}
