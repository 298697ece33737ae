package components

import (
	"fmt"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

func TestOnlyClusteredComponentsAcceptPartialTargets(t *testing.T) {
	const discovery = `
		discovery.kubernetes "pods" {
			role       = "pod"
			api_server = "http://127.0.0.1:6443"
			clustering { enabled = true }
		}
		discovery.relabel "pods" { targets = discovery.kubernetes.pods.targets }
		`
	f := func(consumer, want string) {
		t.Helper()
		sources := map[string][]byte{"a.alloy": []byte(discovery + consumer)}
		err := pipeline.Validate(pipeline.Config{Kinds: All(), Level: component.Experimental}, sources)
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s\ngot %v, want %q", consumer, err, want)
		}
	}
	for _, kind := range []string{"prometheus.scrape", "pyroscope.scrape", "loki.source.kubernetes"} {
		start := kind + " \"a\" {\ntargets = discovery.relabel.pods.output\nforward_to = []\n"
		remedy := "add clustering { enabled = true } to " + kind + ".a"
		f(start+"clustering { enabled = true }\n}", "")
		f(start+"clustering { enabled = false }\n}", remedy)
		f(start+"}", remedy)
	}
	f(`local.file_match "a" { path_targets = discovery.relabel.pods.output }`, "discovery.kubernetes.pods has clustering enabled")
	f("loki.source.file \"a\" {\ntargets = discovery.kubernetes.pods.targets\nforward_to = []\n}", "only a part of the targets")
	f("loki.source.api \"a\" {\nrelabel_rules = discovery.relabel.pods.rules\nforward_to = []\n}", "")

	const excludesPods = "discovery.deduplicate \"a\" {\nexclude = array.concat(discovery.relabel.pods.output)\n"
	f(excludesPods+"targets = discovery.kubernetes.pods.targets\n}", "")
	f(excludesPods+"targets = []\n}", "only a part of the targets")
}
