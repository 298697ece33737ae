package providers

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/cluster/lookup"
)

// newPod returns a pod with the fields that the provider reads.
func newPod(name, ip, phase string, ready bool) map[string]any {
	status := "False"
	if ready {
		status = "True"
	}
	return map[string]any{
		"metadata": map[string]any{"name": name, "annotations": map[string]string{}},
		"status": map[string]any{
			"phase": phase, "podIP": ip, "hostIP": "192.168.0.1",
			"conditions": []map[string]string{{"type": "Ready", "status": status}},
		},
	}
}

// startAPIServer serves pods for the selector app=divvy in the namespace monitoring, and records
// the requests.
func startAPIServer(t *testing.T, requests *[]string, pods ...map[string]any) (kubeconfig string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		*requests = append(*requests, r.URL.Path+" "+r.URL.Query().Get("labelSelector"))
		list := map[string]any{"kind": "PodList", "apiVersion": "v1", "items": []map[string]any{}}
		if r.URL.Path == "/api/v1/namespaces/monitoring/pods" && r.URL.Query().Get("labelSelector") == "app=divvy" {
			list["items"] = pods
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(list)
	}))
	t.Cleanup(server.Close)
	kubeconfig = filepath.Join(t.TempDir(), "config")
	text := fmt.Sprintf(`apiVersion: v1
kind: Config
clusters: [{name: c, cluster: {server: "%s"}}]
users: [{name: u}]
contexts: [{name: x, context: {cluster: c, user: u}}]
current-context: x
`, server.URL)
	if err := os.WriteFile(kubeconfig, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return kubeconfig
}

// discoverPeers looks up peers as --cluster.discover-peers does.
func discoverPeers(t *testing.T, args string) ([]string, error) {
	c := lookup.Config{Provider: args, Port: 12345, Providers: map[string]lookup.Provider{KubernetesName: Kubernetes()}}
	if err := c.Validate(); err != nil {
		t.Error(err)
	}
	return c.Peers(t.Context())
}

func TestReadyPodsAreFoundByTheirLabels(t *testing.T) {
	named := newPod("d", "10.1.0.5", "Running", true)
	named["metadata"].(map[string]any)["annotations"] = map[string]string{"consul.hashicorp.com/auto-join-port": "8080"}
	var requests []string
	config := startAPIServer(t, &requests,
		newPod("a", "10.1.0.1", "Running", true), newPod("b", "10.1.0.2", "Pending", false),
		newPod("c", "10.1.0.3", "Running", false), named, newPod("e", "", "Running", true))
	f := func(keys string, want ...string) {
		t.Helper()
		got, err := discoverPeers(t, "provider=k8s kubeconfig="+config+" "+keys)
		if diff := cmp.Diff(want, got); diff != "" || err != nil {
			t.Errorf("%s: %v (-want +got):\n%s", keys, err, diff)
		}
	}
	f(`namespace=monitoring label_selector="app=divvy"`, "10.1.0.1:12345", "10.1.0.5:8080")
	f(`namespace=monitoring label_selector="app=divvy" host_network=true`, "192.168.0.1:12345", "192.168.0.1:8080")
	f(`namespace=monitoring label_selector="app=other"`)
	f(`label_selector="app=divvy"`)
	if want := "/api/v1/namespaces/monitoring/pods app=divvy"; requests[0] != want {
		t.Errorf("requested %q; want %q", requests[0], want)
	}
}

func TestInvalidArgumentsAreReported(t *testing.T) {
	var requests []string
	config := startAPIServer(t, &requests)
	f := func(keys, want string) {
		t.Helper()
		if _, err := discoverPeers(t, "provider=k8s "+keys); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", keys, err, want)
		}
	}
	f("kubeconfig=/does/not/exist", "error loading kubeconfig")
	f("namespace=monitoring label_selector=\"a==b==c\" host_network=perhaps kubeconfig="+config, "host_network must be boolean")
}
