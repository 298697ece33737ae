package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"time"
)

// The names of the configurations.
const (
	divvy       = "divvy"        // shares the scrapes
	divvyShared = "divvy-shared" // shares the discovery too
	vmagent     = "vmagent"
)

var configurations = []string{divvy, divvyShared, vmagent}

// settings has the values that the configuration files of all collectors contain.
type settings struct {
	apiAddr, targetAddr, writeURL string
	credentials                   string // directory with the files token and ca.crt
	interval                      time.Duration
}

// A rule is a relabel rule with one source label. Empty fields have their defaults.
type rule struct{ source, action, regex, target, replacement string }

// listRules returns six usual rules, which keep all pods, and three that redirect the scrapes.
func (s settings) listRules() []rule {
	const meta = "__meta_kubernetes_"
	return []rule{
		{source: meta + "pod_annotation_prometheus_io_scrape", action: "keep", regex: "true"},
		{source: meta + "pod_phase", action: "drop", regex: "Succeeded|Failed"},
		{source: meta + "pod_annotation_prometheus_io_path", target: "__metrics_path__"},
		{source: meta + "namespace", target: "namespace"},
		{source: meta + "pod_name", target: "pod"},
		{source: meta + "pod_label_app", target: "job"},
		{source: "__address__", target: "instance"},
		{source: "__address__", target: "__param_" + targetParameter},
		{source: "__address__", target: "__address__", replacement: s.targetAddr},
	}
}

// formatFields applies format to the name and the value of each optional field that is set.
func (r rule) formatFields(format string) string {
	var b strings.Builder
	for _, f := range [][2]string{{"action", r.action}, {"regex", r.regex}, {"target_label", r.target}, {"replacement", r.replacement}} {
		if f[1] != "" {
			fmt.Fprintf(&b, format, f[0], f[1])
		}
	}
	return b.String()
}

const divvyConfig = `logging { level = "warn" }
discovery.kubernetes "pods" {
  role              = "pod"
  api_server        = "https://%[1]s"
  bearer_token_file = "%[2]s/token"
  tls_config { ca_file = "%[2]s/ca.crt" }
  %[3]s
}
discovery.relabel "pods" {
  targets = discovery.kubernetes.pods.targets
%[4]s}
prometheus.scrape "pods" {
  targets         = discovery.relabel.pods.output
  scrape_interval = "%[5]s"
  scrape_timeout  = "%[6]s"
  forward_to      = [prometheus.remote_write.sink.receiver]
  clustering { enabled = true }
}
prometheus.remote_write "sink" {
  endpoint { url = "%[7]s" }
}
`

const vmagentConfig = `scrape_configs:
- job_name: pods
  scrape_interval: %[3]s
  scrape_timeout: %[4]s
  kubernetes_sd_configs:
  - role: pod
    api_server: "https://%[1]s"
    bearer_token_file: "%[2]s/token"
    tls_config: {ca_file: "%[2]s/ca.crt"}
  relabel_configs:
%[5]s`

// formatConfig returns the configuration file, which is the same for all nodes of a cluster.
func (s settings) formatConfig(configuration string) string {
	timeout := min(s.interval, 10*time.Second)
	var rules strings.Builder
	if configuration == vmagent {
		for _, r := range s.listRules() {
			fmt.Fprintf(&rules, "  - source_labels: [%s]\n%s", r.source, r.formatFields("    %s: %q\n"))
		}
		return fmt.Sprintf(vmagentConfig, s.apiAddr, s.credentials, s.interval, timeout, &rules)
	}
	for _, r := range s.listRules() {
		fmt.Fprintf(&rules, "  rule {\n    source_labels = [%q]\n%s  }\n", r.source, r.formatFields("    %s = %q\n"))
	}
	clustering := ""
	if configuration == divvyShared {
		clustering = "clustering { enabled = true }"
	}
	return fmt.Sprintf(divvyConfig, s.apiAddr, s.credentials, clustering, &rules, s.interval, timeout, s.writeURL)
}

// listArguments returns the command line of the node that listens on addrs[n].
func (s settings) listArguments(configuration, configFile string, addrs []string, n int) []string {
	storage := filepath.Join(filepath.Dir(configFile), fmt.Sprint("data-", n))
	if configuration == vmagent {
		// The flags outside promscrape.cluster match those of the main benchmark.
		return []string{
			"-httpListenAddr=" + addrs[n], "-promscrape.config=" + configFile, "-loggerLevel=WARN",
			"-remoteWrite.url=" + s.writeURL, "-remoteWrite.tmpDataPath=" + storage,
			"-remoteWrite.forcePromProto", "-enableMetadata=false", "-promscrape.dropOriginalLabels",
			fmt.Sprint("-promscrape.cluster.membersCount=", len(addrs)), fmt.Sprint("-promscrape.cluster.memberNum=", n),
		}
	}
	// Without wait-for-size, the first node could scrape all targets before its peers have joined.
	return []string{
		"run", "--server.http.listen-addr=" + addrs[n], "--storage.path=" + storage,
		"--cluster.enabled", fmt.Sprint("--cluster.node-name=node-", n), "--cluster.advertise-address=" + addrs[n],
		"--cluster.join-addresses=" + strings.Join(addrs, ","), fmt.Sprint("--cluster.wait-for-size=", len(addrs)),
		configFile,
	}
}
