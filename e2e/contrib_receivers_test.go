package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/divvy-collector/divvy/testkit/kubefake"
)

func TestContribCollectorReceivesTheSameData(t *testing.T) {
	// The version of a receiver's scope is that of the program.
	f := func(name, signal, receiver string, prepare func(*contribFixture), required ...string) contribCase {
		return contribCase{
			name:       name,
			files:      []string{formatContribPipeline(signal, receiver, contribOTLPExporter)},
			required:   required,
			prepare:    prepare,
			ignored:    []string{"version", "timeUnixNano", "startTimeUnixNano", "observedTimeUnixNano"},
			isPeriodic: true,
		}
	}

	const (
		host     = `hostmetrics: {collection_interval: 1s, root_path: "${env:DATA}/host", scrapers: {cpu: {metrics: {system.cpu.time: {attributes: [cpu, state]}, system.cpu.logical.count: {enabled: true}}}, memory: , load: , disk: , network: , paging: }}`
		liveHost = `hostmetrics: {collection_interval: 1s, scrapers: {filesystem: {include_virtual_filesystems: true, include_mount_points: {match_type: strict, mount_points: [/]}}}}`
		journald = `journald: {directory: "${env:DIR}", start_at: beginning, units: [cart], priority: info}`
		kubelet  = `kubeletstats: {collection_interval: 1s, auth_type: none, endpoint: "http://${env:HOST}:20255", metric_groups: [node, pod, container, volume], extra_metadata_labels: [container.id]}`
		cluster  = `k8s_cluster: {collection_interval: 1s, auth_type: kubeConfig, allocatable_types_to_report: [cpu, memory]}`
		pull     = `k8sobjects: {auth_type: kubeConfig, objects: [{name: pods, mode: pull, interval: 1s, label_selector: app=cart}]}`
		watch    = `k8sobjects: {auth_type: kubeConfig, include_initial_state: true, objects: [{name: nodes, mode: watch}]}`
	)

	// The usage of a real file system changes between the runs.
	filesystem := f("hostmetrics filesystem", "metrics", liveHost, nil, "system.filesystem.usage")
	filesystem.ignored = append(filesystem.ignored, "asInt")

	// Each entry is sent once, with the time from the journal.
	journal := f("journald", "logs", journald, writeContribJournal, "order placed", "payment failed")
	journal.ignored = []string{"observedTimeUnixNano"}
	journal.isPeriodic = false

	compareWithCollector(t, contribProgram, []contribCase{
		f("hostmetrics", "metrics", host, nil, "system.cpu.time", "system.memory.usage", "load_average", "system.disk.io", "system.network.io", "system.paging"),
		filesystem,
		journal,
		f("kubeletstats", "metrics", kubelet, serveContribKubelet, "k8s.node.cpu.time", "k8s.pod.memory.usage", "container.cpu.time", "k8s.volume.capacity"),
		f("k8s_cluster", "metrics", cluster, serveContribAPI, "k8s.pod.phase", "k8s.container.restarts", "k8s.node.condition_ready"),
		f("k8sobjects pull", "logs", pull, serveContribAPI, `"cart-1"`),
		f("k8sobjects watch", "logs", watch, serveContribAPI, `"ADDED"`, `"node-1"`),
	})
}

// writeContribJournal writes a journal file into DIR. The receiver's filters select two of its entries.
func writeContribJournal(fx *contribFixture) {
	entries := []string{
		"_SYSTEMD_UNIT=cart.service\nPRIORITY=6\nMESSAGE=order placed",
		"_SYSTEMD_UNIT=cart.service\nPRIORITY=7\nMESSAGE=a debug message",
		"_SYSTEMD_UNIT=cron.service\nPRIORITY=6\nMESSAGE=another unit",
		"_SYSTEMD_UNIT=cart.service\nPRIORITY=3\nMESSAGE=payment failed\nORDER=7",
	}

	var export strings.Builder
	for i, entry := range entries {
		fmt.Fprintf(&export, "__REALTIME_TIMESTAMP=%d\n__MONOTONIC_TIMESTAMP=%d\n", fx.now.UnixMicro()+int64(i), i+1)
		fmt.Fprintf(&export, "_BOOT_ID=0123456789abcdef0123456789abcdef\n%s\n\n", entry)
	}

	cmd := exec.CommandContext(fx.t.Context(), "/usr/lib/systemd/systemd-journal-remote", "-o", fx.process.path("system.journal"), "-")
	cmd.Stdin = strings.NewReader(export.String())
	if out, err := cmd.CombinedOutput(); err != nil {
		fx.t.Fatalf("write the journal: %v\n%s", err, out)
	}
}

func serveContribKubelet(fx *contribFixture) {
	mux := http.NewServeMux()
	mux.Handle("/stats/summary", newJSONHandler(fx.readData("summary.json")))
	mux.Handle("/pods", newJSONHandler(`{"items": [`+fx.readData("pod.json")+`]}`))

	server := fx.serve(fx.host+":20255", mux)
	fx.t.Cleanup(func() { server.Close() })
}

// serveContribAPI starts an API server with one node and two pods, and sets KUBECONFIG for it.
func serveContribAPI(fx *contribFixture) {
	api := kubefake.Start(fx.t)
	api.Set("pods", decodeContribObject[corev1.Pod](fx, "pod.json"))
	api.Set("pods", &corev1.Pod{Namespace: "shop", Name: "other", UID: "pod-2"})
	api.Set("nodes", decodeContribObject[corev1.Node](fx, "node.json"))

	// The fake has no discovery, which the receivers need.
	mux := http.NewServeMux()
	mux.Handle("/api", newJSONHandler(`{"kind": "APIVersions", "versions": ["v1"]}`))
	mux.Handle("/apis", newJSONHandler(`{"kind": "APIGroupList", "groups": []}`))
	mux.Handle("/api/v1", newJSONHandler(`{"kind": "APIResourceList", "groupVersion": "v1", "resources": [
		{"name": "pods", "kind": "Pod", "namespaced": true}, {"name": "nodes", "kind": "Node"}]}`))
	mux.Handle("/api/v1/", api)

	server := fx.serve(fx.host+":26443", mux)
	fx.t.Cleanup(func() { server.Close() })

	kubeconfig := fx.writeFile("kubeconfig", `
current-context: test
clusters: [{name: test, cluster: {server: "http://`+fx.host+`:26443"}}]
contexts: [{name: test, context: {cluster: test}}]
`)
	fx.process.env = append(fx.process.env, "KUBECONFIG="+kubeconfig)
}

func decodeContribObject[T any](fx *contribFixture, name string) *T {
	object := new(T)
	if err := json.Unmarshal([]byte(fx.readData(name)), object); err != nil {
		fx.t.Fatal(err)
	}
	return object
}

func newJSONHandler(body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, body)
	}
}
