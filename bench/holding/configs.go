package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/divvy-collector/divvy/kube/targets"
)

const (
	discoverPods = `discovery.kubernetes "pods" {
  role       = "pod"
  api_server = "API"
}
`
	discoverFiles = `discovery.file "pods" { files = ["DIR/*.json"] }
`
	shared = `  forward_to = []
  clustering { enabled = true }
}
`
	scrape = `prometheus.scrape "pods" {
  targets         = discovery.relabel.pods.output
  scrape_interval = "15s"
` + shared
	client = `  client { api_server = "API" }
`
)

// configs has the scenarios by name. API and DIR are replaced.
var configs = map[string]string{
	"kubernetes":     discoverPods + formatRelabelComponent("kubernetes") + scrape,
	"endpointslice":  strings.Replace(discoverPods, `"pod"`, `"endpointslice"`, 1) + formatRelabelComponent("kubernetes") + scrape,
	"file":           discoverFiles + formatRelabelComponent("file") + scrape,
	"podmonitor":     "prometheus.operator.podmonitors \"pods\" {\n" + client + shared,
	"servicemonitor": "prometheus.operator.servicemonitors \"pods\" {\n  kubernetes_role = \"endpointslice\"\n" + client + shared,
	"logs":           discoverPods + formatRelabelComponent("kubernetes") + "loki.source.kubernetes \"pods\" {\n  targets = discovery.relabel.pods.output\n" + client + shared,
	"podlogs":        "loki.source.podlogs \"pods\" {\n" + client + shared,
}

// formatRelabelComponent returns a discovery.relabel component whose six rules keep all targets of
// the given discovery type.
func formatRelabelComponent(kind string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "discovery.relabel \"pods\" {\n  targets = discovery.%s.pods.targets\n", kind)
	for _, rule := range [][2]string{
		{"pod_annotation_prometheus_io_scrape", "regex = \"true\"\n    action = \"keep\""},
		{"pod_phase", "regex = \"Succeeded|Failed\"\n    action = \"drop\""},
		{"pod_annotation_prometheus_io_path", `target_label = "__metrics_path__"`},
		{"namespace", `target_label = "namespace"`},
		{"pod_name", `target_label = "pod"`},
		{"pod_label_app", `target_label = "job"`},
	} {
		fmt.Fprintf(&b, "  rule {\n    source_labels = [\"__meta_kubernetes_%s\"]\n    %s\n  }\n", rule[0], rule[1])
	}
	return b.String() + "}\n"
}

const podsPerFile = 10_000

// writeFile writes the targets of the pods in [first, end). The pod substitute replaces the first
// pod.
func writeFile(dir string, first, end, substitute int) error {
	list := make([]map[string]any, end-first)
	for i := range list {
		n := first + i
		if i == 0 {
			n = substitute
		}
		labels := targets.BuildPod(makePod(n))[0]
		list[i] = map[string]any{"targets": []any{labels["__address__"]}, "labels": labels}
		delete(labels, "__address__")
	}
	content, err := json.Marshal(list)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, fmt.Sprintf("%d.json", first))
	if err := os.WriteFile(path+".new", content, 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}
