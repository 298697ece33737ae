package kubestate

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/testkit/kubefake"
)

func TestInvalidSettingsAreRejected(t *testing.T) {
	f := func(s Settings, want string) {
		t.Helper()
		if err := s.Validate(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}

	f(Settings{Resources: []string{"Pod"}}, `resources has the unknown resource "Pod"`)
	f(Settings{Namespaces: []string{""}}, "not the name of a namespace")
	f(Settings{MetricAllowlist: []string{"("}}, "metric_allowlist: error parsing")
	f(Settings{MetricDenylist: []string{"*"}}, "metric_denylist: error parsing")
	f(Settings{Labels: map[string][]string{"pod": nil}}, "labels_allowlist has the unknown resource")
	f(Settings{Annotations: map[string][]string{"*": {"*a*"}}}, "at most one *")
}

func TestListsSelectMetrics(t *testing.T) {
	f := func(allow, deny, want string) {
		t.Helper()
		var got []string
		for _, r := range buildResources(Settings{MetricAllowlist: strings.Fields(allow), MetricDenylist: strings.Fields(deny)}) {
			for _, family := range r.families {
				got = append(got, family.Name)
			}
		}

		slices.Sort(got)
		if !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("got %s, want %s", got, want)
		}
	}

	f("kube_pod_status_ready", "", "kube_pod_status_ready")
	f("kube_pod_status_(ready|ready_time)", "", "kube_pod_status_ready kube_pod_status_ready_time")
	f("kube_(pod|node)_info", "kube_pod_.*", "kube_node_info")
	f("kube_pod_nodesel.*", "", "")
	f("kube_pod_nodeselectors", "", "kube_pod_nodeselectors")
	f("kube_(secret|configmap)_info", "", "")
}

func TestAllowlistsOfLabelsAreMerged(t *testing.T) {
	runWithServer(t, func(t *testing.T, api *kubefake.Server) {
		s := podsAndNodes
		s.Labels = map[string][]string{"*": {"team"}, "pods": {"*"}}
		e := startExporter(t, api.Config(), s, nil)

		e.expect("nodes", `kube_node_labels{node="n1",label_team="a",`)
		e.expect("pods/shop", `label_app="web",label_team="a"`)
	})
}
