package scrape

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// BenchmarkTargets measures the operations that grow with the number of targets: an update with one
// more target, a status query, and stopping the pool. Each should scale linearly.
func BenchmarkTargets(b *testing.B) {
	for _, n := range []int{1_000, 10_000, 100_000, 1_000_000} {
		found := make([]telemetry.Target, n+1)
		for i := range found {
			found[i] = labels.FromStrings("__address__", fmt.Sprintf("10.%d.%d.%d:9100", i>>16, i>>8&255, i&255), "env", "prod", "host", fmt.Sprintf("h%d", i))
		}
		b.Run(fmt.Sprintf("list/%d", n), func(b *testing.B) {
			p := poolOf(b, found)
			for i := 0; b.Loop(); i++ {
				p.SetTargets(found[:n+i%2])
			}
		})
		b.Run(fmt.Sprintf("status/%d", n), func(b *testing.B) {
			p := poolOf(b, found)
			for b.Loop() {
				p.Targets()
			}
		})
		b.Run(fmt.Sprintf("stop/%d", n), func(b *testing.B) {
			var spent time.Duration
			for b.Loop() {
				p := poolOf(b, found)
				for _, e := range p.inventory.list.entries {
					p.activateLocked(e.key).custody.Due(time.Now(), "")
				}
				ctx, cancel := context.WithCancel(b.Context())
				cancel()
				start := time.Now()
				if err := p.Run(ctx); err != nil {
					b.Fatal(err)
				}
				spent += time.Since(start)
			}
			b.ReportMetric(float64(spent.Milliseconds())/float64(b.N), "ms/stop")
		})
	}
}

// poolOf returns a pool that does not run.
func poolOf(b *testing.B, found []telemetry.Target) *Pool {
	b.Helper()
	cfg := defaultConfig()
	cfg.Interval = 24 * time.Hour
	p, err := New(cfg)
	if err != nil {
		b.Fatal(err)
	}
	p.SetSink(&nullSink{})
	p.SetTargets(found)
	return p
}
