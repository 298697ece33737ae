package helm

import (
	"slices"
	"strings"
	"testing"
)

// listPermissions returns "namespace:verb resource" for the first verb of each rule.
func listPermissions(t *testing.T, manifests string) (all []string) {
	t.Helper()
	for _, role := range parseObjects(t, manifests) {
		for _, rule := range role.Rules {
			for _, resource := range slices.Concat(rule.Resources, rule.NonResourceURLs) {
				all = append(all, role.Metadata.Namespace+":"+rule.Verbs[0]+" "+resource)
			}
		}
	}

	slices.Sort(all)
	return slices.Compact(all)
}

func TestEachPartGetsOnlyItsPermissions(t *testing.T) {
	off := "--set=controller.type=deployment,metrics.monitors.detect=false,logs.pods.enabled=false,logs.events.enabled=false,otlp.enabled=false"
	for part := range strings.FieldsSeq("kubelet cadvisor apiServer annotatedPods monitors") {
		off += ",metrics." + part + ".enabled=false"
	}

	f := func(values string, want ...string) {
		t.Helper()
		want = append(want, "divvy:list endpointslices")
		slices.Sort(want)

		got := listPermissions(t, render(t, chart, bothURLs, off, "--set="+values))
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", values, got, want)
		}
	}
	f("metrics.self.enabled=true")
	f("controller.type=daemonset,logs.pods.enabled=true", ":list nodes", "divvy:list pods")
	f("controller.type=daemonset,cluster.locality=off", ":list nodes", "divvy:list pods")
	f("metrics.kubelet.enabled=true", ":list nodes", ":get nodes/metrics")
	f("metrics.cadvisor.enabled=true", ":list nodes", ":get nodes/metrics")
	f("metrics.apiServer.enabled=true", ":get /metrics", "default:list endpointslices", "default:list pods", "default:list services")
	f("metrics.annotatedPods.enabled=true", ":list pods")
	f("logs.pods.enabled=true,namespaces={shop}", "shop:list pods", "shop:get pods", "shop:get pods/log")
	f("logs.events.enabled=true,namespaces={a,b}", "a:list events", "b:list events")
	f("otlp.enabled=true", ":list pods")
	f("metrics.monitors.enabled=true,metrics.monitors.detect=true")
	f("metrics.monitors.enabled=true,namespaces={a},metrics.monitors.readSecretsIn={b}",
		"a:list podmonitors", "a:list servicemonitors", "a:list probes", "b:get secrets", "b:get configmaps",
		":list nodes", ":list pods", ":list services", ":list endpointslices", ":list ingresses")
}
