package otelcol

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/components/loki/extra"
	"github.com/divvy-collector/divvy/logs/kafka/kafkatest"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
)

// A lineServer counts the numbered lines in requests of Loki and of OTLP, once it is up.
type lineServer struct {
	mu     sync.Mutex
	isUp   bool
	counts map[string]int
}

var numberedLine = regexp.MustCompile(`line-\d+-`)

func (s *lineServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // the lines of a broken request are missing in the end
	if r.URL.Path == "/push" {
		body, _ = s2.Decode(nil, body)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isUp {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	for _, name := range numberedLine.FindAll(body, -1) {
		s.counts[string(name)]++
	}
}

func (s *lineServer) start() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isUp = true
}

func (s *lineServer) countSingleLines() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, count := range s.counts {
		if count == 1 {
			n++
		}
	}
	return n
}

// The destinations of a paused source. Each has the inputs loki.process.in and otelcol.processor.batch.in.
const (
	pausingLoki = `
		otelcol.processor.batch "in" { output { logs = [otelcol.exporter.loki.x.input] } }
		otelcol.exporter.loki "x" { forward_to = [loki.process.in.receiver] }
		loki.process "in" { forward_to = [loki.write.out.receiver] }
		loki.write "out" {
			wal { max_bytes = 4194304 }
			endpoint {
				url                = "SERVER/push"
				batch_wait         = "20ms"
				min_backoff_period = "20ms"
				max_backoff_period = "100ms"
			}
		}
	`
	pausingOTLP = `
		loki.process "in" { forward_to = [otelcol.receiver.loki.x.receiver] }
		otelcol.receiver.loki "x" { output { logs = [otelcol.processor.batch.in.input] } }
		otelcol.processor.batch "in" { output { logs = [otelcol.exporter.otlphttp.out.input] } }
		otelcol.exporter.otlphttp "out" {
			sending_queue { max_bytes = 4194304 }
			client {
				endpoint    = "SERVER"
				compression = "none"
			}` + fastRetries + `
		}
	`
)

func TestFullQueuePausesSourcesThatCanReadAgain(t *testing.T) {
	if testing.Short() {
		t.Skip("starts servers")
	}

	lines := make([]string, 2000) // of 8 MB, which do not compress
	for i := range lines {
		var text strings.Builder
		for text.Len() < 4000 {
			text.WriteString(rand.Text())
		}
		lines[i] = fmt.Sprintf("line-%d-%s", i, text.String())
	}

	file := filepath.Join(t.TempDir(), "app.log")
	writeTestFile(t, file, []byte(strings.Join(lines, "\n")+"\n"))
	broker := kafkatest.StartBroker(t, kfake.SeedTopics(1, "lines"))
	broker.Connect().ProduceValues("lines", lines...)

	f := func(name, arguments, destination string) {
		t.Run(name, func(t *testing.T) {
			s := &lineServer{counts: map[string]int{}}
			server := httptest.NewServer(s)
			t.Cleanup(server.Close)

			output := "output { logs = [otelcol.processor.batch.in.input] }"
			if strings.HasPrefix(name, "loki.") {
				output = "forward_to = [loki.process.in.receiver]"
			}
			text := fmt.Sprintf("%s \"x\" {\n%s\n%s\n}\n%s", name, arguments, output, destination)
			text = strings.NewReplacer("SERVER", server.URL, "FILE", file, "BROKER", broker.Address, "GROUP", rand.Text(), "; ", "\n").Replace(text)

			more := []kinds.Kind{loki.SourceFile(nil), loki.Process(), loki.Write(), extra.SourceKafka()}
			dir := t.TempDir()
			startAndAwaitPause := func() *node {
				n := startNode(t, dir, text, more...)
				waitFor(t, n.isPaused, func() string { return "the source has not paused" })
				return n
			}

			startAndAwaitPause().stop()
			n := startAndAwaitPause()

			s.start()
			isComplete := func() bool { return s.countSingleLines() == len(lines) && !n.isPaused() }
			waitFor(t, isComplete, func() string { return fmt.Sprint(s.countSingleLines(), " lines have arrived once") })
		})
	}

	const (
		lokiFile  = `targets = [{__path__ = "FILE"}]`
		lokiKafka = `brokers = ["BROKER"]; topics = ["lines"]; group_id = "GROUP"; labels = {job = "x"}`
		otelFile  = `include = ["FILE"]; start_at = "beginning"`
		otelKafka = `brokers = ["BROKER"]; group_id = "GROUP"; initial_offset = "earliest"; logs {; topics = ["lines"]; encoding = "text"; }`
	)
	f("loki.source.file", lokiFile, pausingOTLP)
	f("loki.source.kafka", lokiKafka, pausingLoki)
	f("otelcol.receiver.filelog", otelFile, pausingLoki)
	f("otelcol.receiver.kafka", otelKafka, pausingOTLP)
}

func (n *node) isPaused() bool {
	return slices.ContainsFunc(n.ListConditions(), func(c condition.Condition) bool { return c.Code == condition.ReadingPaused })
}
