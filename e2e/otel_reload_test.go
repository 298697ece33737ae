package e2e

import (
	"context"
	"flag"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"
)

var (
	reloads = flag.Int("reloads", 20, "how often TestOtelReload… reloads")
	quiet   = flag.Bool("quiet", false, "the machine is idle, so TestOtel… also checks latencies of milliseconds")
)

// reload reloads the process, and returns how long that took.
func (o *otelFixture) reload() time.Duration {
	o.fixture.t.Helper()
	begin := time.Now()
	if status, body := o.get("/-/reload"); status != http.StatusOK {
		o.fixture.t.Fatalf("reload: status %d, %s", status, body)
	}
	return time.Since(begin)
}

// Reloads add or remove a processor, or change the receiver's arguments, while clients send. No
// port stays closed, and no accepted span is lost.
func TestOtelReloadsUnderLoad(t *testing.T) {
	t.Parallel()
	o := newOtelFixture(t)
	const batch = `
otelcol.processor.batch "more" {
  timeout = "20ms"

  output {
    traces = [otelcol.exporter.otlp.inbox.input]
  }
}
`
	const direct, batched, larger = "otelcol.exporter.otlp.inbox", "otelcol.processor.batch.more", `max_request_body_size = "30MiB"`
	texts := []string{
		o.formatExporter() + o.formatReceiver("", direct),
		o.formatExporter() + o.formatReceiver("", batched) + batch,
		o.formatExporter() + o.formatReceiver(larger, batched) + batch,
		o.formatExporter() + o.formatReceiver(larger, direct),
	}
	o.configure(texts[0])
	o.start()
	senders := []*spanSender{o.newGRPCSender("a"), o.newGRPCSender("b"), o.newHTTPSender("c"), o.newHTTPSender("d")}
	ctx, stop := context.WithCancel(t.Context())
	var flows sync.WaitGroup
	for _, s := range senders {
		s.sendFirstSpan(ctx)
		flows.Go(func() { s.sendContinuously(ctx) })
	}
	var took []time.Duration
	for i := range *reloads {
		o.configure(texts[(i+1)%len(texts)])
		took = append(took, o.reload())
		o.wait(50 * time.Millisecond)
	}
	stop()
	flows.Wait()
	o.stop()
	t.Logf("the longest of %d reloads took %s", len(took), slices.Max(took))
	if slices.Max(took) > 5*time.Second {
		t.Error("a reload took more than 5 s")
	}
	longest := 100 * time.Millisecond
	if !*quiet {
		longest = maxSchedulingDelay
	}
	for _, s := range senders {
		t.Logf("%s: %d requests were accepted, the slowest after %s; rejected for %s at most: %v", s.name, len(s.accepted), slices.Max(s.latencies), s.maxRetryTime, s.lastErr)
		if s.maxRetryTime > longest || len(s.accepted) < *reloads {
			t.Errorf("%s was rejected for too long", s.name)
		}
		o.awaitItems(s.accepted)
	}
}
