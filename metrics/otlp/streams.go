package otlp

import (
	"strings"

	"github.com/prometheus/common/model"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
)

const (
	processID = "process.pid"
	hostName  = "host.name"
	podName   = "k8s.pod.name"

	// spanMetricsScope counts the spans of several processes under the resource of the first.
	spanMetricsScope = "spanmetricsconnector"
)

// instanceAttributes are the resource attributes that can replace a missing service.instance.id, best first.
var instanceAttributes = []string{model.InstanceLabel, podName, "k8s.pod.uid", "container.id", "faas.instance", hostName}

// SeparateStreams adds the attributes without which the streams of two processes, or of two scopes,
// would alternate in one series. It leaves out deltas, which Sums adds up, and series from Prometheus.
// In all metrics it renames the attributes that Convert would overwrite, so it must precede Sums.
//
// Invariant: the result depends only on the data of one resource. All nodes therefore write a stream
// to the same series, whichever other streams they receive, and so does a node after its restart.
func SeparateStreams(d pmetric.Metrics, s Settings) {
	s.exportReserved(d)

	for _, r := range d.ResourceMetrics().All() {
		if !s.ResourceLabels {
			labelProcess(r, findInstance(r.Resource().Attributes(), s.Host))
		}
		if !s.ScopeLabels && r.ScopeMetrics().Len() > 1 {
			labelScopes(r)
		}
	}
}

func isSeparable(m pmetric.Metric) bool { return !isDelta(m) && originOf(m) == originOTLP }

// findInstance returns a name for the instance of a service that has no service.instance.id, or "".
func findInstance(resource pcommon.Map, ownHost string) string {
	if readText(resource, serviceName) == "" || readText(resource, instanceID) != "" {
		return ""
	}

	for _, name := range instanceAttributes {
		value := readText(resource, name)
		switch {
		case value == "":
		case name == hostName && isSameHost(value, ownHost):
			// Resource detection may have set it, and each node would then name its own host.
		case name == podName:
			return strings.TrimPrefix(readText(resource, "k8s.namespace.name")+"."+value, ".")
		default:
			return value
		}
	}
	return ""
}

// isSameHost reports whether two names are equal, or one is the other with its domain.
func isSameHost(a, b string) bool {
	return strings.HasPrefix(a+".", b+".") || strings.HasPrefix(b+".", a+".")
}

func readText(attributes pcommon.Map, name string) string {
	if v, ok := attributes.Get(name); ok {
		return v.AsString()
	}
	return ""
}

// labelProcess gives the points of r an instance and the ID of their process, if these are known.
func labelProcess(r pmetric.ResourceMetrics, instance string) {
	resource := r.Resource().Attributes()
	pid := readText(resource, processID)
	if instance == "" && pid == "" {
		return
	}

	for _, scope := range r.ScopeMetrics().All() {
		needsPID := pid != "" && scope.Scope().Name() != spanMetricsScope
		for _, m := range scope.Metrics().All() {
			if !isSeparable(m) {
				continue
			}

			if instance != "" {
				putMissing(resource, instance, model.InstanceLabel) // for target_info
			}
			visitPoints(m, func(attributes pcommon.Map) {
				if instance != "" {
					putAttribute(attributes, model.InstanceLabel, instance)
				}
				if needsPID {
					putMissing(attributes, pid, processID)
				}
			})
		}
	}
}

// labelScopes names the scope in those points of r that have an equal in another scope.
func labelScopes(r pmetric.ResourceMetrics) {
	type scopedPoint struct {
		scope      pcommon.InstrumentationScope
		attributes pcommon.Map
	}

	byName := map[string][]scopedMetric{}
	for _, scope := range r.ScopeMetrics().All() {
		for _, m := range scope.Metrics().All() {
			if isSeparable(m) {
				byName[m.Name()] = append(byName[m.Name()], scopedMetric{r, scope, m})
			}
		}
	}

	for _, metrics := range byName {
		if len(metrics) == 1 {
			continue
		}

		first := map[uint64]scopedPoint{}
		for _, in := range metrics {
			scope := in.scope.Scope()
			visitPoints(in.metric, func(attributes pcommon.Map) {
				key := mixHash(hashAttributes(attributes), in.metric.Unit())
				other, ok := first[key]
				if !ok {
					first[key] = scopedPoint{scope, attributes}
				} else if other.scope.Name() != scope.Name() || other.scope.Version() != scope.Version() {
					putScope(other.attributes, other.scope)
					putScope(attributes, scope)
				}
			})
		}
	}
}

func putScope(attributes pcommon.Map, scope pcommon.InstrumentationScope) {
	putMissing(attributes, scope.Name(), scopePrefix+"name")
	putMissing(attributes, scope.Version(), scopePrefix+"version")
}
