package pipeline

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"github.com/divvy-collector/divvy/telemetry/redact"
)

// blocksByError has a block template for each type of error; %d makes the label unique.
var blocksByError = map[string]string{
	"argument":  "test.source \"a%d\" {\n  forward_to = []\n  frobnicate = 1\n}\n",
	"value":     "test.source \"a%d\" {\n  forward_to = 1\n}\n",
	"reference": "test.source \"a%d\" {\n  forward_to = [test.sink.nowhere.receiver]\n}\n",
	"component": "loki.write \"a%[1]d\" { }\ntest.source \"a%[1]d\" {\n  forward_to = [loki.write.a%[1]d.receiver]\n}\n",
	"kinds":     "loki.write%d \"a\" { }\n",
	"none":      "test.sink \"a%[1]d\" { }\ntest.source \"a%[1]d\" {\n  forward_to = [test.sink.a%[1]d.receiver]\n}\n",
}

// The cost of validation per error should not grow with the number of errors.
func BenchmarkValidate(b *testing.B) {
	for kind, block := range blocksByError {
		for _, n := range []int{100, 1_000, 10_000} {
			b.Run(fmt.Sprintf("%s/%d", kind, n), func(b *testing.B) {
				var text strings.Builder
				for i := range n {
					fmt.Fprintf(&text, block, i)
				}
				sources := map[string][]byte{"main.alloy": []byte(text.String())}
				cfg := newTestConfig(newRecorder(), nil)
				for b.Loop() {
					if err := Validate(cfg, sources); err != nil {
						_ = Render(io.Discard, err)
					}
				}
				b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*n), "µs/block")
			})
		}
	}
}

// loadMetered returns a Pipeline that has loaded n pairs of components, and its registry. Each
// test.source registers about as many collectors as a scrape.
func loadMetered(tb testing.TB, n int) (*Pipeline, *prometheus.Registry) {
	tb.Helper()
	registry := prometheus.NewRegistry()
	cfg := newTestConfig(newRecorder(), registry)
	cfg.Secrets = redact.NewSet()
	p := New(cfg)
	if err := p.Load(generatePairs(n)); err != nil {
		tb.Fatal(err)
	}
	for _, n := range p.store.tree.listComponents() {
		for i := 0; i < 30 && n.Name == "test.source"; i++ {
			n.inst.generation.registry.MustRegister(prometheus.NewCounter(prometheus.CounterOpts{Name: fmt.Sprintf("test_%d_total", i)}))
		}
	}
	return p, registry
}

// BenchmarkReload measures a reload that changes one component.
func BenchmarkReload(b *testing.B) {
	for _, n := range []int{1_000, 10_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			p, _ := loadMetered(b, n/2)
			next, last := generatePairs(n/2), generatePairs(n/2)
			for name, text := range next {
				next[name] = bytes.Replace(text, []byte("rule {"), []byte("limit = 1\nrule {"), 1)
			}
			b.ReportAllocs()
			for b.Loop() {
				if err := p.Load(next); err != nil {
					b.Fatal(err)
				}
				next, last = last, next
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*n), "µs/component")
		})
	}
}

// BenchmarkMetrics measures how the metrics of all components are gathered and encoded.
func BenchmarkMetrics(b *testing.B) {
	for _, n := range []int{1_000, 10_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			_, registry := loadMetered(b, n/2)
			encoder := expfmt.NewEncoder(bufio.NewWriter(io.Discard), expfmt.NewFormat(expfmt.TypeTextPlain))
			b.ReportAllocs()
			for b.Loop() {
				families, err := registry.Gather()
				for _, f := range families {
					err = errors.Join(err, encoder.Encode(f))
				}
				if err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*n), "µs/component")
		})
	}
}
