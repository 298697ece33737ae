package components

import (
	"strings"
	"testing"
)

func TestRuleThatReadsARemovedLabelCausesAWarning(t *testing.T) {
	f := func(config, want string) {
		t.Helper()
		warnings, err := checkConfig(t, config)
		got := ""
		if warnings != nil {
			got = warnings.Error()
		}
		if err != nil || !strings.Contains(got, want) || (want == "" && got != "") {
			t.Errorf("%s: got %v, and the warnings %q; want %q", config, err, got, want)
		}
	}
	relabel := func(namespace, rules string) string {
		return namespace + `.relabel "a" { forward_to = []; ` + rules + " }\n"
	}
	reads := func(name string) string { return `rule { source_labels = ["` + name + `"]; target_label = "a" }` }

	f(relabel("prometheus", reads("__meta_kubernetes_namespace")), `series have no label "__meta_kubernetes_namespace"`)
	f(relabel("prometheus", `rule { action = "labelmap"; regex = "__meta_ec2_tag_(.+)" }`), "use discovery.relabel")
	f(relabel("prometheus", `rule { action = "keepequal"; source_labels = ["a"]; target_label = "__address__" }`), "__address__")
	f(`prometheus.remote_write "a" { endpoint { url = "http://a"; write_relabel_config { source_labels = ["__address__"]; action = "drop" } } }`,
		`series have no label "__address__"`)
	f(relabel("loki", reads("__path__")), `lines have no label "__path__"`)
	f(relabel("loki", reads("__journal__systemd_unit")), "relabel_rules")
	f(relabel("pyroscope", reads("__meta_docker_container_name")), "profiles have no label")

	f(relabel("prometheus", reads("__name__")+"; "+reads("__tenant_id__")+"; "+reads("__tmp_a")), "")
	f(relabel("prometheus", `rule { action = "labeldrop"; regex = "__meta_.*" }`), "")
	f(relabel("prometheus", `rule { target_label = "__address__"; replacement = "a" }; `+reads("__address__")), "")
	f(relabel("prometheus", reads("__meta_a"))+
		`prometheus.enrich "a" { targets = []; target_match_label = "a"; labels_to_copy = ["__meta_a"]; forward_to = [prometheus.relabel.a.receiver] }`, "")
	f(relabel("loki", reads("__journal__systemd_unit"))+`loki.source.journal "a" { forward_to = []; relabel_rules = loki.relabel.a.rules }`, "")
	f(relabel("loki", reads("__meta_a"))+
		`loki.source.podlogs "a" { preserve_discovered_labels = true; forward_to = [loki.relabel.a.receiver] }`, "")
	f(relabel("pyroscope", reads("__meta_a"))+`pyroscope.scrape "a" { targets = []; forward_to = [pyroscope.relabel.a.receiver] }`, "")
}
