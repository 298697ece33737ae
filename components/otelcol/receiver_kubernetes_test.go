package otelcol

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/pipeline"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

func TestKubeletStatsIsUnhealthyWhileTheKubeletFails(t *testing.T) {
	var isAllowed atomic.Bool
	kubelet := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !isAllowed.Load() || r.URL.Path != "/stats/summary" {
			http.Error(w, "nodes/stats is forbidden", http.StatusForbidden)
			return
		}
		io.WriteString(w, `{"node": {"nodeName": "n1", "memory": {"usageBytes": 4711}}}`)
	}))
	t.Cleanup(kubelet.Close)

	const id = "otelcol.receiver.kubeletstats.x"
	b := newBackend(t)
	n := startNode(t, t.TempDir(), b.buildConfig("", "", fmt.Sprintf(`otelcol.receiver.kubeletstats "x" {
		auth_type = "none"; endpoint = %q; initial_delay = "0s"; collection_interval = "100ms"; output { metrics = OUT } }`, kubelet.URL)))
	n.awaitHealth(id, kinds.Unhealthy, "nodes/stats is forbidden")

	isAllowed.Store(true)
	n.awaitHealth(id, kinds.Healthy, "")
	b.awaitTexts("k8s.node.memory.usage", `"asInt":"4711"`, attributeJSON("k8s.node.name", "n1"))
	n.awaitSent(id, 1)
}

// An apiServer is a Kubernetes API server with the pod "shop", and with secrets that are forbidden.
type apiServer struct {
	requests, watches atomic.Int64 // watches counts the open ones
}

const shopPod = `{"apiVersion": "v1", "kind": "Pod", "status": {"phase": "Running"},
	"metadata": {"name": "shop", "namespace": "default", "uid": "u1", "resourceVersion": "1"}}`

var apiResponses = map[string]string{
	"/api":  `{"kind": "APIVersions", "versions": ["v1"]}`,
	"/apis": `{"kind": "APIGroupList", "groups": []}`,
	"/api/v1": `{"kind": "APIResourceList", "groupVersion": "v1", "resources": [
		{"name": "pods", "kind": "Pod", "namespaced": true}, {"name": "secrets", "kind": "Secret", "namespaced": true}]}`,
	"/api/v1/pods": `{"apiVersion": "v1", "kind": "PodList", "metadata": {"resourceVersion": "1"}, "items": [` + shopPod + `]}`,
}

// startAPIServer starts an apiServer, and makes it the one of the kubeconfig file. Without TLS
// settings, the Collector's client would change http.DefaultTransport while others use it.
func startAPIServer(t *testing.T) *apiServer {
	s := &apiServer{}
	serveAPI(t, s)
	return s
}

func serveAPI(t *testing.T, handler http.Handler) {
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)

	file := filepath.Join(t.TempDir(), "kubeconfig")
	writeTestFile(t, file, fmt.Appendf(nil, `{"current-context": "a",
		"clusters": [{"name": "a", "cluster": {"server": %q, "insecure-skip-tls-verify": true}}],
		"contexts": [{"name": "a", "context": {"cluster": "a"}}]}`, server.URL))
	t.Setenv("KUBECONFIG", file)
}

func (s *apiServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.requests.Add(1)
	w.Header().Set("Content-Type", "application/json")

	switch response := apiResponses[r.URL.Path]; {
	case r.URL.Path == "/api/v1/secrets":
		w.WriteHeader(http.StatusForbidden)
		io.WriteString(w, `{"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": 403, "message": "secrets is forbidden"}`)
	case response == "":
		http.NotFound(w, r)
	case r.FormValue("sendInitialEvents") != "": // the client falls back to a list
		w.WriteHeader(http.StatusBadRequest)
	case r.FormValue("watch") != "":
		s.watches.Add(1)
		defer s.watches.Add(-1)

		fmt.Fprintf(w, `{"type": "MODIFIED", "object": %s}`, strings.Replace(shopPod, `"1"`, `"2"`, 1))
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	default:
		io.WriteString(w, response)
	}
}

const kubernetesReceivers = `
otelcol.receiver.k8s_cluster "x" { auth_type = "kubeConfig"; collection_interval = "100ms"; output { metrics = OUT; logs = OUT } }
otelcol.receiver.k8sobjects "pods" { auth_type = "kubeConfig"; object { name = "pods" }; output { logs = OUT } }
otelcol.receiver.k8sobjects "secrets" { auth_type = "kubeConfig"; object { name = "secrets"; mode = "watch" }; output { logs = OUT } }`

func TestKubernetesReceiversReadTheAPIServer(t *testing.T) {
	server := startAPIServer(t)
	b := newBackend(t)
	config := b.buildConfig("", "", kubernetesReceivers)

	err := pipeline.Validate(pipeline.Config{Kinds: Kinds()}, map[string][]byte{"a.alloy": []byte(config)})
	if err != nil || server.requests.Load() > 0 {
		t.Fatalf("validation has sent %d requests, and returned %v", server.requests.Load(), err)
	}

	n := startNode(t, t.TempDir(), config)
	b.awaitTexts("k8s.pod.phase", attributeJSON("k8s.pod.name", "shop"), attributeJSON("k8s.resource.name", "pods"))
	n.awaitSent("otelcol.receiver.k8s_cluster.x", 1)
	n.awaitSent("otelcol.receiver.k8sobjects.pods", 1)
	n.awaitHealth("otelcol.receiver.k8sobjects.secrets", kinds.Unhealthy, "secrets is forbidden")
}

func TestClusteredReceiverRunsOnlyOnItsOwner(t *testing.T) {
	const id = "otelcol.receiver.k8sobjects.x"
	server := startAPIServer(t)
	awaitWatches := func(want int64) {
		t.Helper()
		waitFor(t, func() bool { return server.watches.Load() == want }, func() string { return fmt.Sprint(server.watches.Load(), " watches") })
	}

	b := newBackend(t)
	configure := func(isEnabled bool) string {
		return b.buildConfig("", "", fmt.Sprintf(`otelcol.receiver.k8sobjects "x" {
			auth_type = "kubeConfig"; object { name = "pods"; mode = "watch" }; clustering { enabled = %t }; output { logs = OUT } }`, isEnabled))
	}

	view := cell.New(owner.Alone("b"))
	n := startNodeWithEnv(t, kinds.Env{Dir: t.TempDir(), Self: "a", View: view}, configure(true))
	n.awaitHealth(id, kinds.Healthy, "runs on b")
	if got := server.requests.Load(); got > 0 {
		t.Errorf("a node that is not the owner has sent %d requests", got)
	}

	view.Set(owner.Alone("a"))
	awaitWatches(1)
	b.awaitTexts("MODIFIED")

	view.Set(owner.Alone("b"))
	awaitWatches(0)

	n.load(configure(false))
	awaitWatches(1)
	n.awaitHealth(id, kinds.Healthy, "running")
}

func TestExactNamespaceFilterMatchesOnlyItsName(t *testing.T) {
	cfg, err := indexKinds()["otelcol.receiver.k8sobjects"].evaluateBlock([]string{"object", "exclude_namespace"}, `strict = "test"`)
	if got := fmt.Sprint(flattenConfig(t, cfg)); err != nil || !strings.Contains(got, "regexp:^test$") {
		t.Errorf("got %s, %v", got, err)
	}
}
