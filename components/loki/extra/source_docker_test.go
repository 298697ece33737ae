package extra

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/components/loki/lokitest"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/testkit/dockerfake"
)

// A channelSink sends each line on the channel as text.
type channelSink chan string

func (c channelSink) Append(_ context.Context, list []logs.Entry) error {
	for _, e := range list {
		c <- e.Stream.Labels.String() + " " + string(e.Line)
	}
	return nil
}

// decodeDocker decodes the body of a loki.source.docker.
func decodeDocker(t *testing.T, body string, vars map[string]any) (a dockerArguments, err error) {
	t.Helper()
	file, err := parser.ParseFile(t.Name(), []byte(body))
	if err != nil {
		t.Fatal(err)
	}
	return a, vm.New(file).Evaluate(vm.NewScope(vars), &a)
}

const dockerBody = `
host          = %q
targets       = [{__meta_docker_container_id = %q, __meta_docker_container_name = "/web"}]
forward_to    = [sink]
labels        = {job = "docker"}
relabel_rules = rules`

// The component reads container logs, applies the relabel rules and reports its health.
func TestSourceDocker(t *testing.T) {
	d := dockerfake.Start(t)
	lines := make(channelSink, 100)
	registry := prometheus.NewRegistry()
	d.Create("abc", false, nil)
	d.Run("abc")
	d.Write("abc", dockerfake.Stderr, 1, "hello\n")
	rule := &args.Rule{}
	rule.SetToDefault()
	rule.SourceLabels, rule.TargetLabel = []string{"__meta_docker_container_name", "__meta_docker_container_log_stream"}, "from"
	vars := map[string]any{"sink": loki.Receiver{Sink: lines}, "rules": args.RuleSet{rule}}
	a, err := decodeDocker(t, fmt.Sprintf(dockerBody, d.Host, "abc"), vars)
	if err != nil {
		t.Fatal(err)
	}
	flow := live.NewFlow()
	c, err := newSourceDocker(component.Env{Flow: flow, ID: "x", Log: slog.New(slog.DiscardHandler), Dir: t.TempDir(), Registry: registry}, a)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- c.Run(ctx) }()
	defer func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	}()
	if got := <-lines; got != `{from="/web;stderr", job="docker"} hello` {
		t.Errorf("got %s", got)
	}
	lokitest.AwaitForwarded(t, flow, 1)
	s := c.(*sourceDocker)
	awaitDocker(t, s, component.Healthy, "following 1 of 1 containers")
	lokitest.WaitFor(t, "the page shows the read offset", func() bool {
		info := s.DebugInfo().(dockerDebug).Targets[0]
		return info.ID == "abc" && info.IsRunning && info.ReadOffset == "1970-01-01T00:00:00.000000001Z"
	})
	if n := testutil.CollectAndCount(registry, "loki_source_docker_target_entries_total", "loki_source_docker_target_parsing_errors_total"); n != 2 {
		t.Errorf("%d of 2 metrics", n)
	}

	d.Deny("inspect", 500)
	d.AbortStreams()
	awaitDocker(t, s, component.Unhealthy, "cannot read 1 of 1 containers, such as abc: ")
	d.Deny("inspect", 0)
	awaitDocker(t, s, component.Healthy, "following 1 of 1 containers")
	a.Host = "unix://" + t.TempDir() + "/none.sock"
	if err := c.Update(a); err != nil {
		t.Fatal(err)
	}
	awaitDocker(t, s, component.Unhealthy, "check if the path is correct and if the daemon is running")
}

// awaitDocker waits until the component has the given health.
func awaitDocker(t *testing.T, s *sourceDocker, state component.HealthState, message string) {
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

func TestLinesWithoutLabelsAreReportedOnce(t *testing.T) {
	var log bytes.Buffer
	vars := map[string]any{"sink": loki.Receiver{}, "rules": args.RuleSet(nil)}
	a, err := decodeDocker(t, fmt.Sprintf(dockerBody, "unix:///none.sock", "abc"), vars)
	if err != nil {
		t.Fatal(err)
	}
	a.Labels = nil
	c, err := newSourceDocker(component.Env{Log: slog.New(slog.NewTextHandler(&log, nil)), Dir: "none", Registry: prometheus.NewRegistry()}, a)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Update(a); err != nil || strings.Count(log.String(), "lines have no labels") != 1 {
		t.Errorf("%v; logged %q", err, log.String())
	}
}

func TestArgumentsOfSourceDockerAreChecked(t *testing.T) {
	_, err := decodeDocker(t, "host = \"x\"\ntargets = []\nforward_to = []\nrefresh_interval = \"0s\"", nil)
	for _, want := range []string{"must begin with unix://", "refresh_interval must be greater than 0"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want %q", err, want)
		}
	}
}
