package e2e

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/divvy-collector/divvy/testkit/kubetest"
)

// renderChartConfig returns the configuration that the chart writes for the given values.
func renderChartConfig(t *testing.T, values string) string {
	t.Helper()
	helm, err := exec.LookPath("helm")
	if err != nil {
		helm = "../.cache/helm/bin/helm"
	}

	out, err := exec.Command(helm, "template", "divvy", "../deploy/helm/divvy", "--set="+values, "--show-only=templates/configmap.yaml").Output()
	check(t, err)

	var configMap struct{ Data map[string]string }
	check(t, yaml.Unmarshal(out, &configMap))
	return configMap.Data["config.alloy"]
}

// The chart gives all annotated pods one job, so the gate has to tell their applications apart.
func TestKubernetesGateFailsOnlyForAVanishedApplication(t *testing.T) {
	t.Parallel()
	requireBinary(t)
	requireMountNamespaces(t)
	api := kubetest.Start(t)
	installManifests(t, api)
	k := newKubeCluster(t, api, 44, 1)

	at, err := url.Parse(api.URL())
	check(t, err)
	a := k.node("a")
	a.wrap = wrapInPod(api.Mount("divvy", "divvy"))
	a.env = []string{"KUBERNETES_SERVICE_HOST=" + at.Hostname(), "KUBERNETES_SERVICE_PORT=" + at.Port()}
	a.configure(renderChartConfig(t, "controller.type=deployment,otlp.enabled=false,metrics.apiServer.enabled=false,"+
		"metrics.kubelet.enabled=false,metrics.cadvisor.enabled=false,metrics.scrapeInterval=5s,metrics.url="+k.writeURLs["a"]))

	setPods := func(app, from, to int, scrape string) {
		k.createPodsWith(from, to, func(p *kubetest.Pod) {
			p.Labels["app"] = fmt.Sprint("app", app)
			p.Annotations = map[string]string{"prometheus.io/scrape": scrape, "prometheus.io/port": fmt.Sprint(k.port)}
		})
	}
	for app := range 20 {
		setPods(app, 2*app, 2*app+2, "true")
	}

	k.start("a")
	k.awaitPodsScraped(watchDelay+2*slotInterval, 0, 40)
	before, _ := a.runFleet("status", "--json")
	check(t, os.WriteFile(a.path("before.json"), []byte(before), 0o644))
	gate := "status --baseline=" + a.path("before.json")

	// One application is scaled down, one is scaled up, and one gets new pods.
	k.deletePods(0, 1)
	setPods(1, 40, 42, "true")
	k.deletePods(4, 6)
	setPods(2, 42, 44, "true")
	k.awaitPodsScraped(watchDelay+2*slotInterval, 40, 44)
	a.checkFleetOutput(0, gate+" --wait=60s")

	setPods(7, 14, 16, "false")
	k.wait(watchDelay + slotInterval)
	a.checkFleetOutput(1, gate, `1 thing is new`, `/app7 has no healthy target left`)
	a.checkFleetOutput(0, gate+" --wait=30s --expect-removed=app7")
	a.checkFleetOutput(1, `why up{pod="p0014"}`, `prometheus_io_scrape.* drops the target`)
}
