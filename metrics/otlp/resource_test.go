package otlp

import (
	"context"
	"fmt"
	"log/slog"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

func TestResourceDescribesTarget(t *testing.T) {
	f := func(instance string, d *telemetry.Discovery, info []string, want string) {
		t.Helper()
		var got map[string]any
		s := NewSink(func(_ context.Context, m pmetric.Metrics) error {
			got = m.ResourceMetrics().At(0).Resource().Attributes().AsRaw()
			return nil
		}, slog.New(slog.DiscardHandler))
		sink := telemetry.Fanout([]telemetry.Sink{s, sinktest.NewRecorder()})
		b := &telemetry.Batch{Epoch: sink.Epoch(), Discovery: d}
		add := func(pairs ...string) {
			h := sink.Resolve(labels.FromStrings(append(pairs, "instance", instance)...), nil)
			b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: 1, V: 1})
		}
		add("__name__", "up")
		if info != nil {
			add(append(info, "__name__", "target_info")...)
		}
		if err := sink.Append(b); err != nil {
			t.Fatal(err)
		}
		s.close()
		delete(got, instanceID)
		if fmt.Sprint(got) != "map["+want+"]" {
			t.Errorf("got  %v\nwant map[%s]", got, want)
		}
	}
	const local = "http.scheme:http net.host.port:80 server.port:80 url.scheme:http"
	f("", nil, nil, "")
	f("localhost:80", nil, nil, local)
	f("127.0.0.2:80", nil, nil, local)
	f("[::]:80", nil, nil, local)
	f("db", nil, nil, "http.scheme:http net.host.name:db net.host.port: server.address:db server.port: url.scheme:http")
	f("[::1]:80", nil, []string{"server_port", "1", "url.scheme", "x"}, "http.scheme:http net.host.port:80 server_port:1 url.scheme:x")
	pod := labels.FromStrings(
		kubernetesPrefix+"namespace", "shop", kubernetesPrefix+"pod_name", "web-1", kubernetesPrefix+"pod_uid", "u",
		kubernetesPrefix+"pod_container_name", "app", kubernetesPrefix+"pod_node_name", "n1", kubernetesPrefix+"pod_ip", "10.0.0.1",
		kubernetesPrefix+"pod_controller_kind", "StatefulSet", kubernetesPrefix+"pod_controller_name", "web",
	)
	f("10.0.0.1:443", &telemetry.Discovery{Labels: pod, Scheme: "https"}, nil,
		"http.scheme:https k8s.container.name:app k8s.namespace.name:shop k8s.node.name:n1 k8s.pod.name:web-1 k8s.pod.uid:u k8s.statefulset.name:web "+
			"net.host.name:10.0.0.1 net.host.port:443 server.address:10.0.0.1 server.port:443 url.scheme:https")
}
