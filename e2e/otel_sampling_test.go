package e2e

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// keepAllSampling is the configuration of each node. It keeps every trace, and appends the node's
// name to the span names.
const keepAllSampling = `
otelcol.receiver.otlp "in" {
  http { endpoint = sys.env("HOST") + ":24318" }
  output { traces = [otelcol.exporter.loadbalancing.traces.input] }
}
otelcol.exporter.loadbalancing "traces" {
  resolver { cluster { port = 24319 } }
  protocol { otlp { client { tls { insecure = true } } } }
}
otelcol.receiver.otlp "mine" {
  grpc { endpoint = sys.env("HOST") + ":24319" }
  output { traces = [otelcol.processor.tail_sampling.all.input] }
}
otelcol.processor.tail_sampling "all" {
  decision_wait = "3s"
  policy {
    name = "all"
    type = "always_sample"
  }
  output { traces = [otelcol.processor.transform.sign.input] }
}
otelcol.processor.transform "sign" {
  statements { trace = ["set(span.name, Concat([span.name, \"" + sys.env("NODE") + "\"], \" \"))"] }
  output { traces = [otelcol.exporter.otlp.inbox.input] }
}
`

// sendTraces sends traces of three spans until ctx is done, and returns their number. Each span is
// sent to random hosts until one accepts it. Its name consists of the trace and span numbers.
func sendTraces(ctx context.Context, hosts []string) (traces int) {
	c, rnd := &http.Client{Transport: &http.Transport{}, Timeout: 10 * time.Second}, rand.New(rand.NewPCG(1, 2))
	defer c.CloseIdleConnections()
	for ; ctx.Err() == nil; traces++ {
		for span, tries := 0, 0; span < 3 && tries < 1000; tries++ {
			body := fmt.Sprintf(`{"resourceSpans": [{"scopeSpans": [{"spans": [{"name": "%d %d", "traceId": "%032x", "startTimeUnixNano": "%d"}]}]}]}`,
				traces, span, traces+1, time.Now().UnixNano())
			if resp, err := c.Post("http://"+hosts[rnd.IntN(len(hosts))]+":24318/v1/traces", "application/json", strings.NewReader(body)); err == nil {
				io.Copy(io.Discard, resp.Body)
				resp.Body.Close()
				if resp.StatusCode == http.StatusOK {
					span++
				}
			}
		}
		sleepContext(ctx, 20*time.Millisecond)
	}
	return traces
}

// One node joins, one leaves for good, one restarts, and one is killed and comes back. No span
// is lost, and all but a few traces were whole on one node.
func TestOtelTracesStayTogetherDuringMembershipChanges(t *testing.T) {
	t.Parallel()
	o := newOtelFixture(t)
	c := &cluster{fixture: o.fixture, nodes: map[string]*divvy{}}
	var hosts []string
	for range 4 {
		hosts = append(hosts, newFixture(t, testbed.FleetConfig{Targets: 1}).host)
		c.addrs = append(c.addrs, hosts[len(hosts)-1]+":22345")
	}
	for i, name := range []string{"a", "b", "c", "d"} {
		d := c.node(name)
		d.env = append(d.env, "HOST="+hosts[i])
		d.configure(keepAllSampling + o.formatExporter())
	}
	serve := func(names ...string) {
		c.waitUntil(membershipTimeout, fmt.Sprint(names, " take part"), func() bool { return c.hasConverged(names...) })
		c.wait(2 * time.Second)
	}
	for _, name := range []string{"a", "b", "c"} {
		c.node(name).start()
	}
	serve("a", "b", "c")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	sent := make(chan int, 1)
	go func() { sent <- sendTraces(ctx, hosts) }()
	c.node("d").start()
	serve("a", "b", "c", "d")
	c.node("b").stop()
	c.node("a").stop()
	c.node("a").start()
	serve("a", "c", "d")
	c.node("c").kill()
	serve("a", "d")
	c.node("c").start()
	serve("a", "c", "d")
	cancel()

	traces := <-sent
	spans := map[string]bool{}
	traceNodes := map[string]bool{}
	defer func() {
		t.Logf("%d of %d spans arrived; %d traces were divided", len(spans), 3*traces, len(traceNodes)-traces)
	}()
	c.waitUntil(time.Minute, "all spans arrive", func() bool {
		for _, name := range o.backend.listNames() {
			f := strings.Fields(name)
			spans[f[0]+" "+f[1]], traceNodes[f[0]+" "+f[2]] = true, true
		}
		return len(spans) == 3*traces
	})
	if len(traceNodes)-traces > traces/50 {
		t.Error("too many traces were divided")
	}
}
