package components

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/logs/kafka/kafkatest"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

// placeholder stands for the name of an item. All names have its length, so items may be binary.
const placeholder = "item_name_000_end"

// A codec is one format of a decoder or an encoder.
type codec struct {
	kind, format string
	body         string // the arguments of the component; see startCodec for the words in capitals
	others       string // further components

	send    sender
	valid   string            // an item
	read    map[string]string // odd items whose meaning is clear, by their description
	skipped map[string]string // the other odd items
	repeats bool              // the name of an item arrives several times
}

// A sender sends items as one batch.
type sender func(n *codecNode, items []string)

func TestOneOddItemCostsNoOtherItem(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers")
	}

	codecs := listCodecs()
	for kind, reason := range sourcesWithoutPosition {
		if reason == isPushed && !slices.ContainsFunc(codecs, func(c codec) bool { return c.kind == kind }) {
			t.Errorf("add %s to listCodecs", kind)
		}
	}

	for seed, c := range codecs {
		t.Run(c.kind+" "+c.format, func(t *testing.T) {
			t.Parallel()
			t.Logf("seed %d", seed)
			n := startCodec(t, c)
			random := rand.New(rand.NewPCG(uint64(seed), 0))

			for _, what := range slices.Sorted(maps.Keys(c.read)) {
				n.checkBatch(random, what, c.read[what], true)
			}
			for _, what := range slices.Sorted(maps.Keys(c.skipped)) {
				n.checkBatch(random, what, c.skipped[what], false)
			}
		})
	}
}

// A codecNode runs the component of a codec, with a writer for each signal.
type codecNode struct {
	codec
	t        *testing.T
	pipeline *pipeline.Pipeline
	receiver *itemReceiver
	address  string
	kafka    kafkatest.Client
	names    int
}

const codecWriters = `
otelcol.exporter.loki "out" { forward_to = [loki.write.out.receiver] }
loki.write "out" {
	external_labels = {job = "test"}
	endpoint {
		url        = "URL/logs"
		batch_wait = "10ms"
	}
}
prometheus.remote_write "out" {
	endpoint {
		url = "URL/metrics"
		queue_config { batch_send_deadline = "10ms" }
	}
}
otelcol.exporter.otlphttp "out" {
	client {
		endpoint    = "URL"
		compression = "none"
	}
}
pyroscope.write "out" {
	endpoint { url = "URL" }
}
`

// topicBytes is the broker's limit for a batch. It is below that of the exporter.
const topicBytes = 20_000

func startCodec(t *testing.T, c codec) *codecNode {
	n := &codecNode{codec: c, t: t, receiver: &itemReceiver{counts: map[string]int{}}}
	n.receiver.up.Store(true)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/logs" && r.URL.Path != "/metrics" {
			r.URL.Path = "/v1/traces" // the body is not compressed
		}
		w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
		n.receiver.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)

	limit := kfake.BrokerConfigs(map[string]string{"message.max.bytes": fmt.Sprint(topicBytes)})
	broker := kafkatest.StartBroker(t, kfake.SeedTopics(1, "items"), limit)
	n.kafka = broker.Connect()

	port := fmt.Sprint(testnet.ReservePort(t))
	n.address = "127.0.0.1:" + port
	config := strings.NewReplacer(
		"HTTP", "http {\nlisten_address = \"127.0.0.1\"\nlisten_port = "+port+"\n}\n",
		"TO_LINES", "\nforward_to = [loki.write.out.receiver]\n",
		"TO_LOGS", "\noutput { logs = [otelcol.exporter.loki.out.input] }\n",
		"TO_SPANS", "\noutput { traces = [otelcol.exporter.otlphttp.out.input] }\n",
		"ADDRESS", n.address, "PORT", port, "URL", server.URL, "BROKER", broker.Address, "DIR", t.TempDir(),
	).Replace(fmt.Sprintf("%s \"a\" {\n%s\n}\n%s\n%s", c.kind, c.body, c.others, codecWriters))

	exporters := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id := c.kind + ".a"
		http.StripPrefix("/api/v0/component/"+id, n.pipeline.Handler(id)).ServeHTTP(w, r)
	}))
	t.Cleanup(exporters.Close)

	n.pipeline = pipeline.New(pipeline.Config{Kinds: All(), Level: component.Experimental, ShutdownDeadline: componenttest.Timeout, Env: component.Env{
		Log: slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn})),
		Dir: t.TempDir(), Registry: prometheus.NewRegistry(), Self: "node",
		MemoryAddr: exporters.Listener.Addr().String(), Dial: new(net.Dialer).DialContext,
	}})
	if err := n.pipeline.Load(map[string][]byte{"a.alloy": []byte(config)}); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = n.pipeline.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})

	for tick, end := time.Tick(10*time.Millisecond), time.Now().Add(componenttest.Timeout); !n.pipeline.HasStarted(); <-tick {
		if time.Now().After(end) {
			t.Fatal("the components have not started")
		}
	}
	return n
}

// checkBatch sends an odd item at a random position between valid ones.
func (n *codecNode) checkBatch(random *rand.Rand, what, odd string, isRead bool) {
	items := slices.Repeat([]string{n.valid}, 3+random.IntN(10))
	position := 1 + random.IntN(len(items)-2)
	items[position] = odd

	var names []string
	for i := range items {
		n.names++
		names = append(names, fmt.Sprintf("item_line_%03d_end", n.names))
		items[i] = strings.ReplaceAll(items[i], placeholder, names[i])
	}

	wantFailed, _ := n.countFailed()
	if !isRead {
		names = slices.Delete(names, position, position+1)
		wantFailed++
	}
	n.send(n, items)

	for tick, end := time.Tick(10*time.Millisecond), time.Now().Add(componenttest.Timeout); time.Now().Before(end); <-tick {
		if failed, _ := n.countFailed(); failed >= wantFailed && n.receiver.hasAll(names) {
			break
		}
	}

	if failed, cause := n.countFailed(); failed != wantFailed || (!isRead && cause == "") {
		n.t.Errorf("%s: %d items have failed, with the cause %q; want %d", what, failed, cause, wantFailed)
	}

	n.receiver.mu.Lock()
	defer n.receiver.mu.Unlock()
	isCorrect := func(name string) bool {
		count := n.receiver.counts[name]
		return count == 1 || (n.repeats && count > 1)
	}
	if wrong := slices.DeleteFunc(names, isCorrect); len(wrong) > 0 {
		n.t.Errorf("%s at position %d: %d of %d items have not arrived once", what, position, len(wrong), len(items))
	}
}

// countFailed returns the failed items of the component, and the cause that its page shows.
func (n *codecNode) countFailed() (items int64, cause string) {
	for _, b := range n.pipeline.ListBalances(accounting.Query{Component: n.kind + ".a"}) {
		for _, a := range slices.Concat(b.Totals, b.Steps) {
			if a.Unit.IsData() && a.Step == "" {
				items += a.Counts.Failed
			}
			if a.Unit.IsData() {
				cause = cmp.Or(cause, a.Last.Error)
			}
		}
	}
	return items, cause
}
