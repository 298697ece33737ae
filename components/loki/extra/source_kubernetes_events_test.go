package extra

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/vm"
	corev1 "k8s.io/api/core/v1"

	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/components/loki/lokitest"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/testkit/kubefake"
)

func decodeEventsArguments(t *testing.T, body string, vars map[string]any) (eventsArguments, error) {
	t.Helper()
	file, err := parser.ParseFile(t.Name(), []byte(body))
	if err != nil {
		t.Fatal(err)
	}
	var a eventsArguments
	err = vm.New(file).Evaluate(vm.NewScope(vars), &a)
	return a, err
}

// A lateSink confirms lines some time after it has them, so that an update finds them in flight.
type lateSink struct{ *lokitest.NotifyingSink }

func (s lateSink) Append(ctx context.Context, list []logs.Entry) error {
	err := s.NotifyingSink.Append(ctx, list)
	<-time.After(300 * time.Millisecond)
	return err
}

// Events have the configured labels and format, also after an update. A missing permission makes
// the component unhealthy.
func TestEventsUseConfiguredLabelsAndFormat(t *testing.T) {
	api := kubefake.Start(t)
	event := func(name string) {
		api.Set("events", &corev1.Event{
			Namespace: "shop", Name: name,
			InvolvedObject: corev1.ObjectReference{Namespace: "shop", Name: name}, Message: "m",
		})
	}
	sink := &lokitest.NotifyingSink{Appended: make(chan struct{}, 1)}
	decode := func(body string) eventsArguments {
		a, err := decodeEventsArguments(t, "forward_to = [out]\nclient {\n api_server = url\n}\n"+body, map[string]any{
			"out": loki.Receiver{Sink: lateSink{sink}}, "url": api.Config().Host,
		})
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	flow := live.NewFlow()
	running, err := SourceKubernetesEvents().Build(component.Env{
		Flow: flow, ID: "loki.source.kubernetes_events.a", Self: "me", Log: slog.New(slog.DiscardHandler), Dir: t.TempDir(),
	}, decode(""))
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- running.Run(ctx) }()
	expect := func(want string) {
		t.Helper()
		select {
		case <-sink.Appended:
		case <-time.After(time.Minute):
			t.Fatal("there are no lines")
		}
		sink.Mu.Lock()
		defer sink.Mu.Unlock()
		if got := sink.Got[len(sink.Got)-1]; got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	event("one")
	expect(`{instance="loki.source.kubernetes_events.a", job="loki.source.kubernetes_events", namespace="shop"} name=one eventRV=2 msg="m" `)
	if err := running.Update(decode(`log_format = "json"
		job_name   = "events"
		namespaces = ["shop"]`)); err != nil {
		t.Fatal(err)
	}
	event("two")
	expect(`{instance="loki.source.kubernetes_events.a", job="events", namespace="shop"} {"eventRV":"3","msg":"m","name":"two"}`)
	if h, _ := running.Health(); h.State != component.Healthy || h.Message != "reading events" {
		t.Errorf("health is %+v", h)
	}
	lokitest.AwaitForwarded(t, flow, 2)
	api.Deny("events", 403)
	for deadline := time.Now().Add(time.Minute); ; <-time.After(10 * time.Millisecond) {
		h, _ := running.Health()
		if h.State == component.Unhealthy && strings.Contains(h.Message, "list events in namespace shop") {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("health is %+v", h)
		}
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	if len(sink.Got) != 2 {
		t.Errorf("two events gave the lines %q", sink.Got)
	}
}

func TestEventsArgumentsAreChecked(t *testing.T) {
	f := func(body, want string) {
		t.Helper()
		_, err := decodeEventsArguments(t, "forward_to = []\n"+body, nil)
		if (want == "" && err != nil) || (want != "" && (err == nil || !strings.Contains(err.Error(), want))) {
			t.Errorf("%s: got %v; want %q", body, err, want)
		}
	}
	f("clustering {\n enabled = true\n}", "")
	f(`job_name = ""`, "job_name must not be empty")
	f(`log_format = "xml"`, `log_format must be "logfmt" or "json"`)
	f("clustering { }", "enabled")
}
