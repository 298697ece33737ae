package helm

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

const large = "--set=largeCluster.enabled=true"

// readConfigs validates the configurations of a release, and returns them by their ConfigMap.
func readConfigs(t *testing.T, args ...string) map[string]string {
	t.Helper()
	configs := map[string]string{}
	for _, o := range parseObjects(t, render(t, chart, append(args, bothURLs, "--show-only=templates/configmap.yaml")...)) {
		check(t, validate(t, o.Data))
		configs[o.Metadata.Name] = o.Data["config.alloy"]
	}
	return configs
}

func TestLargeLayoutRunsEachSourceOnce(t *testing.T) {
	source := regexp.MustCompile(`(?m)^(prometheus\.(scrape|operator|aggregate)|loki\.source|otelcol\.receiver).*"`)
	listSources := func(config string) []string { return slices.Sorted(slices.Values(source.FindAllString(config, -1))) }

	for _, values := range []string{"--set=preset=", "--set=preset=standard", "--set=logs.pods.source=api", "--values=testdata/settings.yaml"} {
		want := listSources(readConfigs(t, values)["divvy"] + "\nprometheus.scrape \"agents\"")
		configs := readConfigs(t, values, large)
		agent := configs["divvy-agent"]

		// TestSharedPodsScrapeOnlyTheKubeletsOfMembers covers these.
		shared := regexp.MustCompile(`prometheus.scrape "(kubelet|cadvisor|probes)"`).ReplaceAllString(configs["divvy-shared"], "")

		if got := listSources(agent + "\n" + shared); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", values, got, want)
		}
		if found := regexp.MustCompile(`clustering|aggregate|role += "(pod|endpointslice)"`).FindString(agent); found != "" {
			t.Errorf("%s: the agent has %s", values, found)
		}
	}
}

// While the layout changes, the shared pods own a part of the members' targets.
func TestSharedPodsScrapeOnlyTheKubeletsOfMembers(t *testing.T) {
	config := readConfigs(t, large, "--set=preset=standard")["divvy-shared"]
	runRuleTests(t, config, "testdata/layout.yaml")

	for _, text := range []string{`scrape "kubelet"`, `scrape "cadvisor"`, `scrape "probes"`, "\"served_hosts\" {\n\ttargets = discovery.relabel.daemon_set."} {
		if !strings.Contains(config, text) {
			t.Errorf("the configuration lacks %s", text)
		}
	}
}

func TestOnlyTheSharedPodsFormACluster(t *testing.T) {
	manifests := render(t, chart, bothURLs, large, "--set=autoscaling.keda.enabled=true")
	for kind, want := range map[string]bool{"Deployment": true, "DaemonSet": false} {
		if args := findObject(t, manifests, kind).Spec.Template.Spec.Containers[0].Args; slices.Contains(args, "--cluster.enabled") != want {
			t.Errorf("the %s has %q", kind, args)
		}
	}
}

func TestSettingsReachTheirComponents(t *testing.T) {
	configs := readConfigs(t, "--values=testdata/settings.yaml", large)
	f := func(role, header string, texts ...string) {
		t.Helper()
		_, rest, _ := strings.Cut(configs["divvy-"+role], header+" {\n")
		body, _, _ := strings.Cut(rest, "\n}")
		for _, text := range texts {
			if !strings.Contains(body, text) {
				t.Errorf("%s lacks %s:\n%s", header, text, body)
			}
		}
	}

	f("agent", `prometheus.scrape "cadvisor"`, `scrape_timeout = "5s"`, "honor_labels = false", "server_name")
	f("agent", `prometheus.scrape "kubelet"`, `"30s"`, "insecure_skip_verify")
	f("agent", `unix "host"`, "textfile {", "disable_collectors")
	f("agent", `prometheus.relabel "all_metrics"`, "go_gc_")
	f("shared", `kube_state "objects"`, `"nodes" = ["pool"]`, `"pods" = ["team"]`, "metric_allowlist")
	f("shared", `prometheus.scrape "kube_state"`, `"2m"`)
	f("shared", `servicemonitors "all"`, "match_labels", `default_scrape_interval = "30s"`, "flux/kube-state-metrics", "node-exporter")
	f("shared", `otlp "default"`, "16MiB", "http { }")
}
