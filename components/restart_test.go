package components

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/testnet"
)

const writersConfig = `
otelcol.receiver.otlp "a" {
	http { endpoint = "LISTEN" }
	output {
		metrics = [otelcol.exporter.prometheus.a.input]
		logs    = [otelcol.exporter.loki.a.input]
		traces  = [otelcol.exporter.otlphttp.a.input]
	}
}
otelcol.exporter.prometheus "a" { forward_to = [prometheus.remote_write.a.receiver] }
otelcol.exporter.loki "a" { forward_to = [loki.write.a.receiver] }
prometheus.remote_write "a" {
	endpoint {
		url     = "URL/metrics"
		headers = {"X-Version" = "VERSION"}
		queue_config { batch_send_deadline = "10ms" }
	}
}
loki.write "a" {
	endpoint {
		url     = "URL/logs"
		headers = {"X-Version" = "VERSION"}
	}
}
otelcol.exporter.otlphttp "a" {
	client {
		endpoint    = "URL"
		compression = "none"
		headers     = {"X-Version" = "VERSION"}
	}
	retry_on_failure { initial_interval = "100ms" }
}
`

// itemFormats has a request of each signal, for a name and a time.
var itemFormats = map[string]string{
	"metrics": `{"resourceMetrics":[{"scopeMetrics":[{"metrics":[{"name":%q,"gauge":{"dataPoints":[{"timeUnixNano":"%d","asInt":"1"}]}}]}]}]}`,
	"logs":    `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"body":{"stringValue":%q},"timeUnixNano":"%d"}]}]}]}`,
	"traces":  `{"resourceSpans":[{"scopeSpans":[{"spans":[{"name":%q,"startTimeUnixNano":"%d"}]}]}]}`,
}

var writerIDs = []string{"prometheus.remote_write.a", "loki.write.a", "otelcol.exporter.otlphttp.a"}

// A panickingLog panics at the first warning of each writer, in the goroutine that logs it.
type panickingLog struct {
	component string
	panicked  *sync.Map
}

func (panickingLog) Enabled(_ context.Context, l slog.Level) bool { return l == slog.LevelWarn }
func (l panickingLog) WithGroup(string) slog.Handler              { return l }

func (l panickingLog) WithAttrs(attrs []slog.Attr) slog.Handler {
	for _, a := range attrs {
		if a.Key == "component" {
			l.component = a.Value.String()
		}
	}
	return l
}

func (l panickingLog) Handle(_ context.Context, r slog.Record) error {
	if _, again := l.panicked.LoadOrStore(l.component, true); !again && slices.Contains(writerIDs, l.component) {
		panic("injected at: " + r.Message)
	}
	return nil
}

// An itemReceiver counts the names of items in the requests of all three writers.
type itemReceiver struct {
	up     atomic.Bool
	mu     sync.Mutex
	counts map[string]int
}

var itemName = regexp.MustCompile(`item_[a-z]+_\d+_end`)

func (r *itemReceiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	body, _ := io.ReadAll(request.Body)
	if !r.up.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	if request.URL.Path != "/v1/traces" {
		body, _ = snappy.Decode(nil, body)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range itemName.FindAll(body, -1) {
		r.counts[string(name)]++
	}
}

func (r *itemReceiver) hasAll(names []string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !slices.ContainsFunc(names, func(name string) bool { return r.counts[name] == 0 })
}

// The writers panic when they report the outage, and are reloaded before it ends.
func TestAcceptedItemsSurviveAPanicAndAReloadDuringAnOutage(t *testing.T) {
	receiver, listen := &itemReceiver{counts: map[string]int{}}, fmt.Sprint("127.0.0.1:", testnet.ReservePort(t))
	server := httptest.NewServer(receiver)
	defer server.Close()
	registry := prometheus.NewRegistry()
	p := pipeline.New(pipeline.Config{Kinds: All(), ShutdownDeadline: componenttest.Timeout, Env: component.Env{
		Log: slog.New(panickingLog{panicked: new(sync.Map)}), Dir: t.TempDir(), Registry: registry, Drain: time.Second,
	}})
	load := func(version string) {
		config := strings.NewReplacer("LISTEN", listen, "URL", server.URL, "VERSION", version).Replace(writersConfig)
		if err := p.Load(map[string][]byte{"a.alloy": []byte(config)}); err != nil {
			t.Fatal(err)
		}
	}
	load("1")
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = p.Run(ctx) })
	defer wg.Wait()
	defer cancel()

	var sent int
	var accepted []string
	sendUntil := func(what string, done func() bool) {
		t.Helper()
		for tick, end := time.Tick(5*time.Millisecond), time.Now().Add(3*componenttest.Timeout); !done(); <-tick {
			if time.Now().After(end) {
				t.Fatalf("timeout while waiting for %s", what)
			}
			for signal, format := range itemFormats {
				sent++
				if name := fmt.Sprintf("item_%s_%d_end", signal, sent); postItem("http://"+listen+"/v1/"+signal, fmt.Appendf(nil, format, name, time.Now().UnixNano())) {
					accepted = append(accepted, name)
				}
			}
		}
	}
	sendUntil("three panics", func() bool {
		n, _ := testutil.GatherAndCount(registry, "divvy_component_panics_total")
		return n == len(writerIDs)
	})
	load("2")
	enough := len(accepted) + 100
	sendUntil("more items", func() bool { return len(accepted) >= enough })
	receiver.up.Store(true)
	for tick, end := time.Tick(10*time.Millisecond), time.Now().Add(3*componenttest.Timeout); !receiver.hasAll(accepted) && time.Now().Before(end); {
		<-tick
	}
	cancel()
	wg.Wait()
	for _, name := range accepted {
		if n := receiver.counts[name]; n != 1 {
			t.Errorf("%s has arrived %d times", name, n)
		}
	}
}

func postItem(url string, body []byte) (accepted bool) {
	response, err := http.Post(url, "application/json", bytes.NewReader(body))
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}
