package cluster

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/e2e/cluster/counts"
)

const (
	divvyPort = 12345

	// scrapeInterval leaves room for the three seconds in which a failed host is detected, so that
	// a scrape that makes up for a slot arrives before the next slot.
	scrapeInterval = 5 * time.Second
)

// values are values of the chart, by their paths.
type values map[string]any

// countedPartsOnly turns off the parts of the chart whose data the tests do not count.
var countedPartsOnly = values{
	"metrics.kubelet.enabled":   false,
	"metrics.cadvisor.enabled":  false,
	"metrics.apiServer.enabled": false,
	"metrics.hosts.enabled":     false,
	"metrics.monitors.enabled":  false,
	"metrics.self.enabled":      false,
	"logs.events.enabled":       false,
	"otlp.enabled":              false,
}

// The controllers that read logs from files, and through the API.
var (
	daemonSet  = values{}
	deployment = values{"controller.type": "deployment", "controller.replicas": 3, "logs.pods.source": "api"}
)

// A release is an installation of the chart in its own namespace, with its own receiver.
type release struct {
	*fixture
	chart    string // its directory
	values   values
	receiver pod
	sources  []pod // the pods whose scrapes and lines are counted
}

// newRelease starts a receiver, and prepares a release that monitors the namespace of apps.
func newRelease(t *testing.T, name string, apps *fixture, settings ...values) *release {
	t.Helper()
	r := &release{fixture: newFixture(t, name), chart: *chartPath}
	r.receiver = r.startServers(workload{name: "receiver", node: workers[0], args: []string{"receiver"}})[0]

	r.values = values{
		"image.repository":       imageRepository,
		"image.tag":              images.current,
		"image.pullPolicy":       "Never",
		"namespaces":             []string{apps.namespace},
		"metrics.url":            formatURL(r.receiver, "/api/v1/write"),
		"metrics.scrapeInterval": scrapeInterval.String(),
		"logs.url":               formatURL(r.receiver, "/loki/api/v1/push"),
	}
	for _, s := range settings {
		maps.Copy(r.values, s)
	}
	return r
}

// helm runs a command of helm in the namespace.
func (r *release) helm(args ...string) {
	r.t.Helper()
	_, err := runCommand("helm", append([]string{"--namespace", r.namespace}, args...)...)
	r.must(err)
}

// apply installs or upgrades the release with its current values.
func (r *release) apply(command string) {
	r.t.Helper()
	args := []string{command, "divvy", r.chart}
	for path, value := range r.values {
		text, err := json.Marshal(value)
		r.must(err)
		args = append(args, "--set-json", path+"="+string(text))
	}

	r.logStep("helm %s, image %s", command, r.values["image.tag"])
	r.helm(args...)
}

// install installs the release, and waits until its pods have formed a cluster.
func (r *release) install() {
	r.t.Helper()
	installTogether(r)
}

// installTogether installs releases whose pods start at the same time.
func installTogether(releases ...*release) {
	for _, r := range releases {
		r.apply("install")
		r.t.Cleanup(r.uninstall)
		r.recordLogs()
	}

	for _, r := range releases {
		r.waitForRollout()
	}
}

// upgrade replaces the image of all pods.
func (r *release) upgrade(tag string) {
	r.t.Helper()
	r.values["image.tag"] = tag
	r.apply("upgrade")

	r.waitForRollout()
	r.checkImage(tag)
}

// rollBack returns to the previous revision, which has the given image.
func (r *release) rollBack(tag string) {
	r.t.Helper()
	r.values["image.tag"] = tag
	r.logStep("helm rollback")
	r.helm("rollback", "divvy")

	r.waitForRollout()
	r.checkImage(tag)
}

func (r *release) checkImage(tag string) {
	r.t.Helper()
	for _, p := range r.pods() {
		if got := p.Spec.Containers[0].Image; got != imageRepository+":"+tag {
			r.t.Fatalf("%s runs %s, want the tag %s", p.Metadata.Name, got, tag)
		}
	}
}

// controller returns the name of the workload for kubectl.
func (r *release) controller() string {
	if controllerType, ok := r.values["controller.type"].(string); ok {
		return controllerType + "/divvy"
	}
	return "daemonset/divvy"
}

func (r *release) waitForRollout() {
	r.t.Helper()
	r.kubectl("rollout", "status", r.controller(), "--timeout", startTimeout.String())
	r.waitForCluster()
}

// waitForCluster waits until all pods are ready, and each lists all of them as participants.
func (r *release) waitForCluster() {
	r.t.Helper()
	r.waitUntil(startTimeout, "the pods form one cluster", r.checkCluster)

	var list []string
	for _, p := range r.pods() {
		list = append(list, fmt.Sprintf("%s (%s on %s)", p.Metadata.Name, p.Status.PodIP, p.Spec.NodeName))
	}
	r.logStep("the cluster consists of %s", strings.Join(list, ", "))
}

var participantsMetric = regexp.MustCompile(`(?m)^cluster_node_peers\{.*state="participant".*\} (\d+)$`)

// readMetrics returns divvy's own metrics. The API is closed to the API server's proxy.
func (p pod) readMetrics() ([]byte, error) {
	return api.send(http.MethodGet, p.proxyPath(divvyPort, "/metrics"), "")
}

func (r *release) checkCluster() error {
	pods := r.pods()
	for _, p := range pods {
		if !p.isReady() {
			return fmt.Errorf("%s is not ready", p.Metadata.Name)
		}

		metrics, err := p.readMetrics()
		if err != nil {
			return err
		}

		match := participantsMetric.FindSubmatch(metrics)
		if match == nil || string(match[1]) != strconv.Itoa(len(pods)) {
			return fmt.Errorf("%s does not list %d participants: %q", p.Metadata.Name, len(pods), match)
		}
	}
	return nil
}

// listPods returns the pods of divvy, including those that are stopping.
func (r *release) listPods() ([]pod, error) {
	var list struct{ Items []pod }
	err := api.get(podsPath(r.namespace)+"?labelSelector=app.kubernetes.io/name%3Ddivvy", &list)
	return list.Items, err
}

// pods is listPods for the goroutine of the test.
func (r *release) pods() []pod {
	r.t.Helper()
	pods, err := r.listPods()
	r.must(err)
	return pods
}

// setOutage begins or ends an outage of the receiver.
func (r *release) setOutage(on bool) {
	r.t.Helper()
	r.logStep("outage of the receiver: %t", on)
	r.must(api.post(r.receiver.proxyPath(counts.Port, fmt.Sprintf("/outage?on=%t", on)), nil))
}

// uninstall removes the release, and the data that its pods have stored on the nodes.
func (r *release) uninstall() {
	pods := r.pods()
	r.helm("uninstall", "divvy")

	// The pods need not hand over their data.
	r.kubectl("delete", "pods", "--selector=app.kubernetes.io/name=divvy", "--grace-period=1", "--ignore-not-found")

	var cleaners []string
	for _, p := range pods {
		for _, volume := range p.Spec.Volumes {
			// Other directories, such as that of the logs, do not belong to the release.
			path := volume.HostPath.Path
			if !strings.Contains(path, r.namespace) {
				continue
			}

			name := fmt.Sprintf("clear-%d", len(cleaners))
			r.createPod(workload{name: name, node: p.Spec.NodeName, args: []string{"clear", "/host"}, hostPath: path})
			cleaners = append(cleaners, name)
		}
	}

	for _, name := range cleaners {
		r.awaitOutput(name)
	}
}
