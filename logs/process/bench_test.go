package process

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry/live"
)

type discardSink struct{}

func (discardSink) Append(context.Context, []logs.Entry) error { return nil }

// newContainerBatch returns a thousand lines of a container, of about 200 bytes.
func newContainerBatch(prefix bool) []logs.Entry {
	levels := []string{"info", "info", "info", "debug", "warn", "error"}
	stream := streamOf("filename", "/var/log/pods/shop/0.log", "namespace", "shop", "pod", "shop-7d9f", "container", "shop", "node", "a", "job", "pods")
	out := make([]logs.Entry, 1000)
	for i := range out {
		line := fmt.Sprintf(`{"ts":"2026-12-18T15:%02d:%02d.%03dZ","level":"%s","status":%d,"duration":%d.125,"trace_id":"%016x","msg":"`, i/60%60, i%60, i, levels[i*7%6], 200+i%3, i%100, i*7919)
		line += strings.Repeat("request ", 20)[:max(0, 150-len(line))] + `"}`
		if prefix {
			line = fmt.Sprintf("2026-12-18T15:%02d:%02d.%09dZ stdout F %s", i/60%60, i%60, i*1000, line)
		}
		out[i] = logs.Entry{Stream: stream, Line: []byte(line), Time: baseTime, Origin: &logs.Origin{}, At: int64(i) * 200}
		out[i].Origin = out[0].Origin
	}
	return out
}

// benchmarkStages sends batches through stages and reports the time per line.
func benchmarkStages(b *testing.B, list []logs.Entry, stages ...Stage) {
	b.Helper()
	p, err := New(Config{Stages: stages, Next: discardSink{}})
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	n := 0
	for b.Loop() {
		if err := p.Append(b.Context(), list); err != nil {
			b.Fatal(err)
		}
		n += len(list)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(n), "ns/line")
}

// BenchmarkCRIJSONLabels measures the most common pipeline on Kubernetes.
func BenchmarkCRIJSONLabels(b *testing.B) {
	benchmarkStages(b, newContainerBatch(true), CRI{MaxPartialLines: 100}, extractJSON("level", "status"), asLabels("level"))
}

func BenchmarkDropThreeWords(b *testing.B) {
	benchmarkStages(b, newContainerBatch(false), Drop{Expression: "healthz|readyz|livez"})
}

// newRegexDropStages returns n stages that search a line without matching it.
func newRegexDropStages(n int) (out []Stage) {
	for i := range n {
		out = append(out, Drop{Expression: fmt.Sprintf("health%dz|ready%dz|live%dz", i, i, i)})
	}
	return out
}

func BenchmarkOneRegexDrop(b *testing.B) {
	benchmarkStages(b, newContainerBatch(false), newRegexDropStages(1)...)
}

func BenchmarkTwentyRegexDrops(b *testing.B) {
	benchmarkStages(b, newContainerBatch(false), newRegexDropStages(20)...)
}

// newFieldDropStages returns a stage that extracts a field, followed by n stages that compare it.
func newFieldDropStages(n int) []Stage {
	out := []Stage{extractJSON("level")}
	for i := range n {
		out = append(out, Drop{Source: "level", Value: fmt.Sprint("level", i)})
	}
	return out
}

func BenchmarkOneFieldDrop(b *testing.B) {
	benchmarkStages(b, newContainerBatch(false), newFieldDropStages(1)...)
}

func BenchmarkTwentyFieldDrops(b *testing.B) {
	benchmarkStages(b, newContainerBatch(false), newFieldDropStages(20)...)
}

// BenchmarkWatched measures the common pipeline during live debugging.
func BenchmarkWatched(b *testing.B) {
	feed := &live.Feed{}
	w := feed.Watch(1)
	defer w.Close()
	p, err := New(Config{Live: feed, Next: discardSink{}, Stages: []Stage{CRI{MaxPartialLines: 100}, extractJSON("level", "status"), asLabels("level")}})
	if err != nil {
		b.Fatal(err)
	}
	list, n := newContainerBatch(true), 0
	for b.Loop() {
		if err := p.Append(b.Context(), list); err != nil {
			b.Fatal(err)
		}
		n += len(list)
		if n%100_000 == 0 { // simulates 100,000 lines per second
			w.Take()
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(n), "ns/line")
}
