package e2e

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// errorSampling is the configuration of each node. It keeps the traces that have an error.
const errorSampling = `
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
  output { traces = [otelcol.processor.tail_sampling.errors.input] }
}
otelcol.processor.tail_sampling "errors" {
  decision_wait = %q
  policy {
    name = %q
    type = "status_code"
    status_code { status_codes = ["ERROR"] }
  }
  output { traces = [otelcol.exporter.otlp.inbox.input] }
}
`

// A samplingCluster has nodes that sample errors, a source of traces and a receiver.
type samplingCluster struct {
	*cluster
	otel         *otelFixture
	hosts        []string
	decisionWait time.Duration
	stopSource   func() (traces int) // waits for the last span
}

// newSamplingCluster prepares the nodes a, b and c.
func newSamplingCluster(t *testing.T, decisionWait time.Duration) *samplingCluster {
	t.Helper()
	o := newOtelFixture(t)
	s := &samplingCluster{cluster: &cluster{fixture: o.fixture, nodes: map[string]*divvy{}}, otel: o, decisionWait: decisionWait}
	paceStart(3)
	for i := range 3 {
		s.hosts = append(s.hosts, newFixture(t, testbed.FleetConfig{Targets: 1}).host)
		s.addrs = append(s.addrs, s.hosts[i]+":22345")
	}
	for i, name := range []string{"a", "b", "c"} {
		s.node(name).env = append(s.node(name).env, "HOST="+s.hosts[i])
		s.configurePolicy(name, "errors")
	}
	return s
}

func (s *samplingCluster) configurePolicy(node, policy string) {
	s.node(node).configure(fmt.Sprintf(errorSampling, s.decisionWait, policy) + s.otel.formatExporter())
}

// reloadPolicy reloads a node with a name for its policy. A new name replaces the processor.
func (s *samplingCluster) reloadPolicy(node, policy string) {
	s.t.Helper()
	before := len(s.node(node).grepLog("configuration reloaded"))
	s.configurePolicy(node, policy)
	s.node(node).signal(syscall.SIGHUP)
	s.waitUntil(membershipTimeout, node+" reloads", func() bool { return len(s.node(node).grepLog("configuration reloaded")) > before })
}

// waitForOwners waits until exactly the named nodes own traces.
func (s *samplingCluster) waitForOwners(names ...string) {
	s.t.Helper()
	s.waitUntil(membershipTimeout, fmt.Sprint(names, " take part"), func() bool { return s.hasConverged(names...) })
}

// restart stops a node and starts it again. It returns when the node is ready, before it owns traces.
func (s *samplingCluster) restart(name string, keepsDisk bool) {
	s.t.Helper()
	d := s.node(name)
	d.stop()
	if !keepsDisk {
		if err := os.RemoveAll(d.storage); err != nil {
			s.t.Fatal(err)
		}
	}
	d.start()
}

// startAll starts the nodes, and then the source, which begins a trace every 40 ms.
func (s *samplingCluster) startAll() {
	s.t.Helper()
	for _, name := range []string{"a", "b", "c"} {
		s.node(name).start()
	}
	s.waitForOwners("a", "b", "c")
	client := &http.Client{Transport: &http.Transport{}, Timeout: 10 * time.Second}
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	traces := 0
	wg.Go(func() {
		for ; ctx.Err() == nil; traces++ {
			trace := sourceTrace(traces)
			wg.Go(func() { s.sendTrace(client, trace) })
			sleepContext(ctx, 40*time.Millisecond)
		}
	})
	s.stopSource = func() int {
		cancel()
		wg.Wait()
		client.CloseIdleConnections()
		return traces
	}
	s.t.Cleanup(func() { s.stopSource() })
}

// A sourceTrace is the number of a trace, which determines its spans. The first four are spread
// over two fifths of decision_wait, and the fourth is the root, which has started first. Every
// third trace has a fifth span, which is sent after the decision.
type sourceTrace int

const punctualSpans = 4

func (s sourceTrace) countSpans() int {
	if s%3 == 0 {
		return punctualSpans + 1
	}
	return punctualSpans
}

// findError returns the index of the span with an error, or -1.
func (s sourceTrace) findError() int {
	if i := int(s % 7); i < s.countSpans() {
		return i
	}
	return -1
}

func (s sourceTrace) nameSpan(i int) string { return fmt.Sprintf("%d %d", s, i) }

// sendTrace sends each span to a random node, until one accepts it.
func (s *samplingCluster) sendTrace(client *http.Client, n sourceTrace) {
	ctx, begin := s.t.Context(), time.Now()
	for i := range n.countSpans() {
		offset := s.decisionWait * time.Duration(2*i) / 15
		if i == punctualSpans {
			offset = s.decisionWait + 2*time.Second
		}
		sleepContext(ctx, time.Until(begin.Add(offset)))
		start, status := time.Now(), 0
		if i == punctualSpans-1 {
			start = begin
		}
		if i == n.findError() {
			status = 2
		}
		body := fmt.Sprintf(`{"resourceSpans": [{"scopeSpans": [{"spans": [{"name": %q, "traceId": "%032x", "startTimeUnixNano": "%d", "status": {"code": %d}}]}]}]}`,
			n.nameSpan(i), int(n)+1, start.UnixNano(), status)
		for ctx.Err() == nil && !postSpan(client, s.hosts[rand.IntN(len(s.hosts))], body) {
			sleepContext(ctx, 2*time.Millisecond)
		}
	}
}

func postSpan(client *http.Client, host, body string) (accepted bool) {
	resp, err := client.Post("http://"+host+":24318/v1/traces", "application/json", strings.NewReader(body))
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	io.Copy(io.Discard, resp.Body)
	return resp.StatusCode == http.StatusOK
}

// A samplingResult groups traces by their outcome at the receiver.
type samplingResult struct {
	wanted   int           // traces with an error in a punctual span
	split    []sourceTrace // some of the spans have arrived
	absent   []sourceTrace // wanted, and no span has arrived
	doubled  []sourceTrace // a span has arrived twice
	unwanted []sourceTrace // without an error, and spans have arrived
}

// countTraces compares the receiver with the source. A trace whose only error is late may be
// complete or absent.
func (s *samplingCluster) countTraces(traces int) (r samplingResult) {
	s.otel.backend.mu.Lock()
	defer s.otel.backend.mu.Unlock()
	for n := range sourceTrace(traces) {
		distinct, total := 0, 0
		for i := range n.countSpans() {
			count := s.otel.backend.names[n.nameSpan(i)]
			distinct, total = distinct+min(count, 1), total+count
		}
		addIf := func(list *[]sourceTrace, applies bool) {
			if applies {
				*list = append(*list, n)
			}
		}
		wanted := n.findError() >= 0 && n.findError() < punctualSpans
		if wanted {
			r.wanted++
		}
		addIf(&r.split, distinct > 0 && distinct < n.countSpans())
		addIf(&r.absent, wanted && distinct == 0)
		addIf(&r.doubled, total > distinct)
		addIf(&r.unwanted, n.findError() < 0 && distinct > 0)
	}
	return r
}

// stopAndCount stops the source and then the running nodes, so that no span is left undecided.
func (s *samplingCluster) stopAndCount(running ...string) samplingResult {
	s.t.Helper()
	traces := s.stopSource()
	for deadline := time.Now().Add(2*s.decisionWait + 5*time.Second); time.Now().Before(deadline); s.wait(200 * time.Millisecond) {
		if r := s.countTraces(traces); len(r.split)+len(r.absent) == 0 {
			break
		}
	}
	for _, name := range running {
		s.node(name).signal(syscall.SIGTERM)
	}
	for _, name := range running {
		s.node(name).awaitExit(30 * time.Second)
	}
	r := s.countTraces(traces)
	s.t.Logf("%d traces, %d to keep: %d split, %d absent, %d doubled, %d unwanted",
		traces, r.wanted, len(r.split), len(r.absent), len(r.doubled), len(r.unwanted))
	return r
}

// requireWholeTraces fails the test unless the sampling was that of a cluster without changes.
func (s *samplingCluster) requireWholeTraces(running ...string) {
	s.t.Helper()
	if r := s.stopAndCount(running...); len(r.split)+len(r.absent)+len(r.doubled)+len(r.unwanted) > 0 {
		s.t.Errorf("traces by their numbers: %+v", r)
	}
}
