package e2e

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/kube-state-metrics/v2/pkg/options"

	"github.com/divvy-collector/divvy/testkit/kubetest"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// programScrapeConfig gives the series of the real program the labels of the exporter's series,
// except for cluster.
const programScrapeConfig = `
prometheus.scrape "program" {
  targets         = [{__address__ = %q, job = "kube-state-metrics", instance = %q, cluster = "program"}]
  forward_to      = [prometheus.remote_write.sink.receiver]
  honor_labels    = true
  scrape_interval = "2s"
  scrape_timeout  = "2s"
}
`

func TestKubernetesStateEqualsKubeStateMetrics(t *testing.T) {
	testenv.RequireLong(t)
	t.Parallel()
	api := kubetest.Start(t)
	installManifests(t, api)

	objects, err := os.ReadFile("testdata/kube-state-objects.yaml")
	if err != nil {
		t.Fatal(err)
	}
	api.Apply(string(objects))

	// f compares the series, among which each of the required texts must occur.
	f := func(name, arguments string, required []string, flags ...string) {
		t.Run(name, func(t *testing.T) {
			k := newKubeCluster(t, api, 2, 1)
			k.createPods(0, 2)
			addr := k.startKubeStateMetrics(flags)
			k.configureNodes(formatKubeStateConfig(api.Kubeconfig(""), arguments)+fmt.Sprintf(programScrapeConfig, addr, kubeStateID), "a")
			k.start("a")

			series := k.awaitEqualState()
			t.Logf("%d series are equal", len(series))
			for _, text := range required {
				if !slices.ContainsFunc(series, func(s string) bool { return strings.Contains(s, text) }) {
					t.Errorf("no series has %s", text)
				}
			}
		})
	}

	const withoutContents = "--metric-denylist=kube_(secret|configmap)_.*"
	f("defaults", "", listDefaultMetricPrefixes(), withoutContents)
	f("all labels and annotations", `labels_allowlist = {"*" = ["*"]}`+"\n"+`annotations_allowlist = {"*" = ["*"]}`,
		[]string{"label_team=", "annotation_note="},
		withoutContents, "--metric-labels-allowlist=*=[*]", "--metric-annotations-allowlist=*=[*]")
	f("selected metrics", `
		resources        = ["pods", "nodes", "secrets", "configmaps"]
		namespaces       = ["shop"]
		metric_allowlist = ["kube_.*_(info|labels)", "kube_pod_nodeselectors"]
		labels_allowlist = {pods = ["app.kubernetes.io/*"], nodes = ["team"]}`,
		[]string{"kube_secret_info", "kube_configmap_info", "kube_pod_nodeselectors", "label_app_kubernetes_io_name=", "label_team="},
		"--resources=pods,nodes,secrets,configmaps", "--namespaces=shop",
		"--metric-allowlist=^kube_.*_(info|labels)$,kube_pod_nodeselectors", "--metric-opt-in-list=kube_pod_nodeselectors",
		"--metric-labels-allowlist=pods=[app.kubernetes.io/*],nodes=[team]")
}

// listDefaultMetricPrefixes returns the start of the metrics of each default resource.
func listDefaultMetricPrefixes() (prefixes []string) {
	toSingular := strings.NewReplacer("sses_", "ss_", "ies_", "y_", "s_", "_")
	for resource := range options.DefaultResources {
		isUnserved := strings.HasPrefix(resource, "mutatingadmissionpolic") // before Kubernetes 1.36
		if !isUnserved && resource != "secrets" && resource != "configmaps" {
			prefixes = append(prefixes, "kube_"+toSingular.Replace(resource+"_"))
		}
	}
	return prefixes
}

// startKubeStateMetrics runs the real program until the test ends, and returns its address.
func (k *kubeCluster) startKubeStateMetrics(flags []string) string {
	cmd := exec.Command(buildProgram(k.t, kubeStateProgram), "--kubeconfig="+k.api.Kubeconfig(""),
		"--host="+k.host, "--port=28080", "--telemetry-host="+k.host, "--telemetry-port=28081")
	cmd.Args = append(cmd.Args, flags...)
	if err := cmd.Start(); err != nil {
		k.t.Fatal(err)
	}

	k.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return k.host + ":28080"
}

// awaitEqualState waits until both sources have the same series and values, and returns the series.
// They are scraped at different times, between which the API server may renew its lease.
func (k *kubeCluster) awaitEqualState() []string {
	k.wait(watchDelay + slotInterval)

	deadline := time.Now().Add(6 * slotInterval)
	for {
		want := k.collectState(`cluster="program"`)
		diff := cmp.Diff(want, k.collectState(`cluster="test"`))
		if diff == "" && len(want) > 0 {
			return slices.Collect(maps.Keys(want))
		}

		if time.Now().After(deadline) {
			k.t.Fatalf("kube-state-metrics (-, %d series) and divvy (+) differ:\n%s", len(want), diff)
		}
		k.wait(time.Second)
	}
}

// collectState returns the latest values of the objects' series that have a label, without that label.
func (k *kubeCluster) collectState(label string) map[string]float64 {
	values := map[string]float64{}
	for labels, points := range k.selectSeries(`__name__="kube_`, label) {
		if last := points[len(points)-1]; !last.Stale() {
			values[strings.Replace(labels, label, "", 1)] = last.V
		}
	}
	return values
}
