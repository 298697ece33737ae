package prometheus

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/metrics/receive"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// Two chained collectors behave as a sink: samples appended to prometheus.remote_write of the first
// leave prometheus.receive_http of the second unchanged, in both protocol versions.
func TestRemoteWriteIntoReceiveHTTPIsASink(t *testing.T) {
	for _, message := range []string{receive.MessageV1, receive.MessageV2} {
		t.Run(message, func(t *testing.T) {
			sinktest.TestSink(t, func(t *testing.T) sinktest.Fixture { return startGateway(t, message) })
		})
	}
}

// startGateway starts both components and returns them as one sink.
func startGateway(t *testing.T, message string) sinktest.Fixture {
	t.Helper()
	out := sinktest.NewRecorder()
	port := testnet.ReservePort(t)
	second := componenttest.Start(t, newReceiveHTTP, fmt.Sprintf(`
		forward_to = [out]
		accepted_remote_write_protobuf_messages = [%q]
		http {
			listen_address = "127.0.0.1"
			listen_port    = %d
		}`, message, port), map[string]any{"out": args.Receiver{Sink: out}})
	componenttest.AwaitHealth(second, component.Healthy, "listening")

	external := 0
	body := func() string {
		return fmt.Sprintf(`
			external_labels = {n = "%d"} // which every series of the test has already
			endpoint {
				url                    = "http://127.0.0.1:%d%s"
				protobuf_message       = %q
				send_native_histograms = true
				queue_config {
					batch_send_deadline = "10ms"
				}
			}`, external, port, receive.Path, message)
	}
	e, _, exports := componenttest.NewEnv(t)
	e.Drain = componenttest.Timeout
	var a remoteWriteArguments
	if err := componenttest.Evaluate(t, body(), &a, nil); err != nil {
		t.Fatal(err)
	}
	first, err := newRemoteWrite(e, a)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan error, 1)
	go func() { stopped <- first.Run(ctx) }()
	change := func() {
		external++
		var a remoteWriteArguments
		if err := componenttest.Evaluate(t, body(), &a, nil); err != nil {
			t.Fatal(err)
		}
		if err := first.Update(a); err != nil {
			t.Error(err)
		}
	}
	received := func() []sinktest.Point {
		cancel()
		select {
		case err := <-stopped:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(2 * componenttest.Timeout):
			t.Error("remote_write does not stop")
		}
		return out.Points()
	}
	sink := (<-exports).(remoteWriteExports).Receiver.Sink
	return sinktest.Fixture{Sink: telemetry.Sink(sink), Change: change, Received: received}
}
