package ebpf

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/profiles"
)

const (
	labelPID       = "__process_pid__"
	labelContainer = "__container_id__"
)

// Targets finds the labels of a process. It is immutable.
type Targets struct {
	byPID       map[uint32]labels.Labels
	byContainer map[string]labels.Labels
	includesAll bool
}

// NewTargets indexes the targets with a process or container ID. With includesAll, other processes
// are profiled too, as the service "ebpf/unspecified".
func NewTargets(list []labels.Labels, includesAll bool) Targets {
	t := Targets{map[uint32]labels.Labels{}, map[string]labels.Labels{}, includesAll}
	for _, target := range list {
		b := labels.NewBuilder(target).Set(profiles.LabelService, chooseService(target))
		target.Range(func(l labels.Label) {
			if strings.HasPrefix(l.Name, "__") && l.Name != profiles.LabelName {
				b.Del(l.Name)
			}
		})

		if pid, err := strconv.ParseUint(target.Get(labelPID), 10, 32); err == nil && pid > 0 {
			t.byPID[uint32(pid)] = b.Set(labelPID, target.Get(labelPID)).Labels()
		} else if id := findContainerID(target); id != "" {
			t.byContainer[id] = b.Set(labelContainer, id).Labels()
		}
	}
	return t
}

// Len returns the number of processes and containers.
func (t Targets) Len() int { return len(t.byPID) + len(t.byContainer) }

// findLabels returns the labels of a process, or false if it is not profiled.
func (t Targets) findLabels(pid uint32, container string) (labels.Labels, bool) {
	lset, ok := t.byPID[pid]
	if !ok {
		lset, ok = t.byContainer[container]
	}
	if !ok && t.includesAll {
		return labels.FromStrings(profiles.LabelService, "ebpf/unspecified"), true
	}
	return lset, ok
}

// findContainerID returns the ID without a prefix such as "containerd://".
func findContainerID(target labels.Labels) string {
	id := cmp.Or(target.Get(labelContainer), target.Get("__meta_kubernetes_pod_container_id"),
		target.Get("__meta_docker_container_id"), target.Get("__meta_dockerswarm_task_container_id"))
	return id[strings.LastIndex(id, "/")+1:]
}

func chooseService(target labels.Labels) string {
	var ofPod string
	namespace := target.Get("__meta_kubernetes_namespace")
	container := target.Get("__meta_kubernetes_pod_container_name")
	if namespace != "" && container != "" {
		ofPod = "ebpf/" + namespace + "/" + container
	}

	return cmp.Or(
		target.Get(profiles.LabelService),
		target.Get("__meta_kubernetes_pod_annotation_pyroscope_io_service_name"),
		ofPod,
		target.Get("__meta_docker_container_name"),
		target.Get("__meta_dockerswarm_container_label_service_name"),
		target.Get("__meta_dockerswarm_service_name"),
		"unspecified",
	)
}
