package extra

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"

	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/components/loki/lokitest"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

const podsBody = `
targets = [{
	__meta_kubernetes_namespace          = "shop",
	__meta_kubernetes_pod_name           = "web",
	__meta_kubernetes_pod_container_name = "app",
	__meta_kubernetes_pod_uid            = %q,
	app                                  = "web",
}, {__address__ = "no container"}]
forward_to = [sink]
client {
	api_server = %q
}
clustering {
	enabled = false
}`

// The component reads container logs with the labels of its targets, and reports missing
// permissions.
func TestSourceKubernetes(t *testing.T) {
	api, lines := kubefake.NewKubelet(), make(channelSink, 100)
	web := httptest.NewServer(api)
	defer web.Close()
	c := api.Add("shop", "web", corev1.RestartPolicyAlways, "app")[0]
	c.Start()
	c.Write("hello")
	file, err := parser.ParseFile(t.Name(), fmt.Appendf(nil, podsBody, c.Pod().UID, web.URL))
	if err != nil {
		t.Fatal(err)
	}
	var a podsArguments
	if err := vm.New(file).Evaluate(vm.NewScope(map[string]any{"sink": loki.Receiver{Sink: lines}}), &a); err != nil {
		t.Fatal(err)
	}
	flow := live.NewFlow()
	s, err := newSourceKubernetes(component.Env{
		Flow: flow, ID: "x", Self: "me", Log: slog.New(slog.DiscardHandler), Dir: t.TempDir(), Registry: prometheus.NewRegistry(),
	}, a)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- s.Run(ctx) }()
	defer func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	if got := <-lines; got != `{app="web", instance="shop/web:app", job="x"} hello` {
		t.Errorf("got %s", got)
	}
	lokitest.AwaitForwarded(t, flow, 1)
	pods := s.(*sourceKubernetes)
	awaitHealth(t, pods, component.Healthy, "reading the logs of 1 containers")
	lokitest.WaitFor(t, "the page shows the time of the last line", func() bool {
		info := pods.DebugInfo().(podsDebug).Targets
		return len(info) == 1 && info[0].Labels["app"] == "web" && !info[0].LastLineTime.IsZero()
	})
	api.Deny("pods/log", http.StatusForbidden)
	api.AbortStreams()
	awaitHealth(t, pods, component.Unhealthy, `get pods/log shop/web: `)
	api.Deny("pods/log", 0)
	c.Write("again")
	if got := <-lines; !strings.HasSuffix(got, " again") {
		t.Errorf("got %s", got)
	}
	awaitHealth(t, pods, component.Healthy, "reading the logs of 1 containers")
}

// awaitHealth waits until the component has the given health.
func awaitHealth(t *testing.T, s component.Healther, state component.HealthState, message string) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for begin := time.Now(); ; <-tick.C {
		h := s.Health()
		if h.State == state && strings.Contains(h.Message, message) {
			return
		}
		if time.Since(begin) > 20*time.Second {
			t.Fatalf("health is %s %q; want %s %q", h.State, h.Message, state, message)
		}
	}
}
