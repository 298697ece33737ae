package components

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// An input is the file or server that a source reads.
type input struct {
	body string // the source's arguments, without its output; VERSION changes at a reload
	add  func(t *testing.T, items []string)
}

// Why a source cannot read its input again.
const (
	isPushed  = "its senders push"
	isCurrent = "it reads the current state"
)

// sourcesWithoutPosition and inputs together have a row for each source.
var sourcesWithoutPosition = map[string]string{
	"faro.receiver":                       isPushed,
	"loki.source.api":                     isPushed,
	"loki.source.awsfirehose":             isPushed,
	"loki.source.gelf":                    isPushed,
	"loki.source.heroku":                  isPushed,
	"loki.source.syslog":                  isPushed,
	"loki.source.windowsevent":            "it does not run on this system",
	"otelcol.receiver.fluentforward":      isPushed,
	"otelcol.receiver.hostmetrics":        isCurrent,
	"otelcol.receiver.jaeger":             isPushed,
	"otelcol.receiver.k8s_cluster":        isCurrent,
	"otelcol.receiver.kubeletstats":       isCurrent,
	"otelcol.receiver.otlp":               isPushed,
	"otelcol.receiver.syslog":             isPushed,
	"otelcol.receiver.tcplog":             isPushed,
	"otelcol.receiver.zipkin":             isPushed,
	"prometheus.operator.podmonitors":     isCurrent,
	"prometheus.operator.probes":          isCurrent,
	"prometheus.operator.scrapeconfigs":   isCurrent,
	"prometheus.operator.servicemonitors": isCurrent,
	"prometheus.receive_http":             isPushed,
	"prometheus.scrape":                   isCurrent,
	"pyroscope.ebpf":                      isCurrent,
	"pyroscope.receive_http":              isPushed,
	"pyroscope.scrape":                    isCurrent,
}

func TestSourcesDeliverEachItemOnceAcrossRestartsReloadsAndRenames(t *testing.T) {
	unknown := maps.Clone(sourcesWithoutPosition)
	for _, k := range All() {
		start, canReadAgain := inputs[k.Name]
		_, hasReason := sourcesWithoutPosition[k.Name]
		delete(unknown, k.Name)

		switch {
		case k.Role.IsSource() && canReadAgain == hasReason:
			t.Errorf("add %s to either inputs or sourcesWithoutPosition", k.Name)
		case hasReason && k.Traits.Has(component.StoresPositions):
			t.Errorf("%s stores positions; move it to inputs", k.Name)
		case canReadAgain:
			in := start(t) // may set variables of the environment, which a parallel test cannot
			t.Run(k.Name, func(t *testing.T) {
				t.Parallel()
				checkResumption(t, k.Name, in)
			})
		}
	}

	if len(unknown) > 0 {
		t.Errorf("these components do not exist: %v", unknown)
	}
}

func TestFullQueuePausesEachSourceThatCanReadAgain(t *testing.T) {
	if testing.Short() {
		t.Skip("fills queues")
	}

	for kind, start := range inputs {
		in := start(t)
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			checkPause(t, kind, in)
		})
	}
}

// queueBytes leaves room for the batches that a source has read when it pauses.
const queueBytes = 4 << 20

// checkPause adds more items than the queue holds during an outage, and restarts the node in the pause.
func checkPause(t *testing.T, kind string, in input) {
	r := newResumption(t, kind, in)
	r.drain = 100 * time.Millisecond
	r.start()
	defer func() { r.stop() }()
	r.awaitReading()

	const lineBytes = 8000
	lines := make([]string, queueBytes*3/2/lineBytes)
	random := rand.NewChaCha8([32]byte{})
	for i := range lines {
		padding := make([]byte, lineBytes/2) // does not compress in a queue
		_, _ = random.Read(padding)
		r.items = append(r.items, fmt.Sprintf("item_line_%d_end", i))
		lines[i] = fmt.Sprintf("%s %x", r.items[i], padding)
	}

	r.receiver.up.Store(false)
	r.input.add(t, lines)
	r.awaitPause()

	r.stop()
	r.start()
	r.awaitPause()

	r.receiver.up.Store(true)
	r.checkItems("pause")
}

func (r *resumption) awaitPause() {
	isPause := func(c condition.Condition) bool { return c.Code == condition.ReadingPaused }
	for tick, end := time.Tick(10*time.Millisecond), time.Now().Add(3*componenttest.Timeout); !slices.ContainsFunc(r.pipeline.ListConditions(), isPause); <-tick {
		if time.Now().After(end) {
			r.t.Fatal("the source has not paused")
		}
	}
}

// checkResumption adds items before, during and after each change.
func checkResumption(t *testing.T, kind string, in input) {
	r := newResumption(t, kind, in)
	r.start()
	defer func() { r.stop() }()
	r.awaitReading()

	restart := func() {
		r.stop()
		r.addItems()
		r.start()
	}
	for _, step := range []struct {
		name   string
		change func()
	}{
		{"restart", restart},
		{"reload", func() { r.version++; r.load() }},
		{"rename by a reload", func() { r.name = "second"; r.load() }},
		{"rename by a restart", func() { r.name = "third"; restart() }},
		{"restart after a rename", restart},
	} {
		r.addItems()
		step.change()
		r.addItems()
		r.checkItems(step.name)
	}

	r.stop() // delivers the rest of the queue
	r.checkItems("stop")
}

// A resumption is one source with a writer, on a node that keeps its storage.
type resumption struct {
	t        *testing.T
	input    input
	receiver *itemReceiver

	kind, name, dir, url string
	version              int
	drain                time.Duration

	pipeline *pipeline.Pipeline
	stop     func()
	items    []string
}

func newResumption(t *testing.T, kind string, in input) *resumption {
	r := &resumption{t: t, kind: kind, input: in, dir: t.TempDir(), name: "first", version: 1, drain: componenttest.Timeout}
	r.receiver = &itemReceiver{counts: map[string]int{}}
	r.receiver.up.Store(true)

	server := httptest.NewServer(r.receiver)
	t.Cleanup(server.Close)
	r.url = server.URL
	return r
}

func (r *resumption) start() {
	r.pipeline = pipeline.New(pipeline.Config{Kinds: All(), ShutdownDeadline: componenttest.Timeout, Env: component.Env{
		Log: slog.New(slog.NewTextHandler(r.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
		Dir: r.dir, Registry: prometheus.NewRegistry(), Drain: r.drain, Self: "node",
	}})
	r.load()

	ctx, cancel := context.WithCancel(r.t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = r.pipeline.Run(ctx) })
	r.stop = func() {
		cancel()
		wg.Wait()
	}
}

func (r *resumption) load() {
	output := "forward_to = [loki.write.a.receiver]"
	if strings.HasPrefix(r.kind, "otelcol.") {
		output = "output { logs = [otelcol.exporter.loki.a.input] }"
	}

	config := fmt.Sprintf(`
		%s %q {
			%s
			%s
		}
		otelcol.exporter.loki "a" { forward_to = [loki.write.a.receiver] }
		loki.write "a" {
			wal { max_bytes = %d }
			endpoint {
				url                = "%s/logs"
				batch_wait         = "10ms"
				min_backoff_period = "20ms"
				max_backoff_period = "100ms"
			}
		}`, r.kind, r.name, strings.ReplaceAll(r.input.body, "VERSION", fmt.Sprint(r.version)), output, queueBytes, r.url)
	if err := r.pipeline.Load(map[string][]byte{"a.alloy": []byte(config)}); err != nil {
		r.t.Fatal(err)
	}
}

// awaitReading adds items until one arrives. The earlier ones are old data, which a new source may skip.
func (r *resumption) awaitReading() {
	var probes []string
	hasArrived := func(item string) bool { return r.receiver.hasAll([]string{item}) }
	for tick, end := time.Tick(100*time.Millisecond), time.Now().Add(3*componenttest.Timeout); !slices.ContainsFunc(probes, hasArrived); <-tick {
		if time.Now().After(end) {
			r.t.Fatal("the source reads nothing")
		}

		probes = append(probes, fmt.Sprintf("item_probe_%d_end", len(probes)))
		r.input.add(r.t, probes[len(probes)-1:])
	}
}

func (r *resumption) addItems() {
	first := len(r.items)
	for range 4 {
		r.items = append(r.items, fmt.Sprintf("item_line_%d_end", len(r.items)))
	}
	r.input.add(r.t, r.items[first:])
}

// checkItems waits for all items, and ends the test unless each has arrived once.
func (r *resumption) checkItems(step string) {
	for tick, end := time.Tick(10*time.Millisecond), time.Now().Add(3*componenttest.Timeout); !r.receiver.hasAll(r.items) && time.Now().Before(end); {
		<-tick
	}

	r.receiver.mu.Lock()
	wrong := maps.Clone(r.receiver.counts)
	r.receiver.mu.Unlock()

	for _, item := range r.items {
		wrong[item] += 0
	}
	maps.DeleteFunc(wrong, func(_ string, count int) bool { return count == 1 })
	if len(wrong) > 0 {
		r.t.Fatalf("after the %s, these of %d items have not arrived once: %v", step, len(r.items), wrong)
	}
}
