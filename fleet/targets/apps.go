package targets

import (
	"cmp"
	"maps"
	"regexp"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
)

// In Kubernetes one job, such as that of all annotated pods, may collect many applications.

// generatedSuffix matches the parts that controllers add to the name of a pod. Their random strings have no vowels.
var generatedSuffix = regexp.MustCompile(`(-[^aeiou-]{6,10})?-([a-z0-9]{5}|\d+)$`)

// nameApp returns NAMESPACE/NAME for a discovered target, or "" if it belongs to no lasting workload. The name
// survives scaling and deployments.
func nameApp(discovered telemetry.Labels) string {
	get := func(name string) string { return discovered.Get("__meta_kubernetes_" + name) }

	name := cmp.Or(
		get("pod_label_app_kubernetes_io_name"),
		get("pod_label_app"),
		get("service_name"),
		generatedSuffix.ReplaceAllString(get("pod_name"), ""),
	)
	if name == "" || get("pod_controller_kind") == "Job" {
		return ""
	}
	return get("namespace") + "/" + name
}

// findPodHost returns the Kubernetes node of a discovered pod, or "". The endpoint of a Service has the labels of
// its pod only if discovery watches that too.
func findPodHost(discovered telemetry.Labels) string {
	get := func(name string) string { return discovered.Get("__meta_kubernetes_" + name) }

	switch {
	case get("endpointslice_address_target_kind") == "Pod":
		return cmp.Or(get("pod_node_name"), get("endpointslice_endpoint_node_name"))
	case get("endpoint_address_target_kind") == "Pod":
		return cmp.Or(get("pod_node_name"), get("endpoint_node_name"))
	}
	return get("pod_node_name")
}

// nameTargets sets each value of names to the result of name for that target, and deletes the targets that their
// component no longer has.
func (l *Local) nameTargets(names map[rowKey]string, name func(discovered telemetry.Labels) string) {
	if l.cfg.Origins == nil {
		return
	}

	components := map[string]bool{}
	for key := range names {
		components[key.component] = true
	}

	for id := range components {
		isWanted := func(key owner.Key) bool {
			_, ok := names[rowKey{component: id, key: key}]
			return ok
		}
		origins := l.cfg.Origins(id, isWanted)
		if origins == nil {
			continue
		}

		maps.DeleteFunc(names, func(key rowKey, _ string) bool { return key.component == id })
		for key, discovered := range origins {
			names[rowKey{component: id, key: key}] = name(discovered)
		}
	}
}
