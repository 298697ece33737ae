package otlp

import (
	"net"
	"net/netip"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/divvy-collector/divvy/telemetry"
)

const kubernetesPrefix = "__meta_kubernetes_"

// kubernetesAttributes maps the labels of Kubernetes discovery, without kubernetesPrefix, to
// resource attributes.
var kubernetesAttributes = []struct{ label, attribute string }{
	{"namespace", "k8s.namespace.name"},
	{"pod_name", "k8s.pod.name"},
	{"pod_uid", "k8s.pod.uid"},
	{"pod_container_name", "k8s.container.name"},
	{"pod_node_name", "k8s.node.name"},
	{"node_name", "k8s.node.name"},
	{"endpoint_node_name", "k8s.node.name"},
}

// addTargetAttributes adds the address of an instance and the data of its discovery to a resource.
// withDeprecated adds the address under the deprecated names of the semantic conventions too, as
// Alloy does. Alloy also assumes the scheme http if d is nil.
func addTargetAttributes(to pcommon.Map, instance string, d *telemetry.Discovery, withDeprecated bool) {
	if instance == "" {
		return
	}

	put := func(value, name, deprecated string) {
		putMissing(to, value, name)
		if withDeprecated {
			putMissing(to, value, deprecated)
		}
	}

	host, port, err := net.SplitHostPort(instance)
	if err != nil {
		host = instance
	}
	if !isLocalHost(host) {
		put(host, "server.address", "net.host.name")
	}
	put(port, "server.port", "net.host.port")

	scheme := "http"
	if d != nil {
		scheme = d.Scheme
		addKubernetesAttributes(to, d.Labels)
	}
	put(scheme, "url.scheme", "http.scheme")
}

func addKubernetesAttributes(to pcommon.Map, from telemetry.Target) {
	for _, a := range kubernetesAttributes {
		if value := from.Get(kubernetesPrefix + a.label); value != "" {
			putMissing(to, value, a.attribute)
		}
	}

	switch kind := from.Get(kubernetesPrefix + "pod_controller_kind"); kind {
	case "ReplicaSet", "DaemonSet", "StatefulSet", "Job", "CronJob":
		if name := from.Get(kubernetesPrefix + "pod_controller_name"); name != "" {
			putMissing(to, name, "k8s."+strings.ToLower(kind)+".name")
		}
	}
}

// isLocalHost reports whether host has the same name on every machine.
func isLocalHost(host string) bool {
	if host == "localhost" {
		return true
	}

	ip, err := netip.ParseAddr(host)
	if err != nil {
		return false
	}
	return ip.IsLoopback() || ip.IsUnspecified()
}

// putMissing sets the named attribute, unless target_info has supplied it. A label with
// underscores counts as the attribute with dots, because Convert would join the two values.
func putMissing(to pcommon.Map, value, name string) {
	_, hasAttribute := to.Get(name)
	_, hasLabel := to.Get(strings.ReplaceAll(name, ".", "_"))
	if !hasAttribute && !hasLabel {
		to.PutStr(name, value)
	}
}
