package scrapecache

import (
	"bytes"
	"context"
	"math/rand/v2"
	"testing"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// droppingSink is a nullSink that drops a part of the series.
type droppingSink struct{ nullSink }

func (s *droppingSink) Resolve(lset telemetry.Labels, md *telemetry.Metadata) telemetry.Handle {
	if lset.Hash()%100 < 29 {
		return telemetry.Dropped
	}
	return s.nullSink.Resolve(lset, md)
}
func (s *droppingSink) Flush(context.Context) error { return nil }

func shuffleLines(page []byte, r *rand.Rand) []byte {
	lines := bytes.SplitAfter(page, []byte("\n"))
	r.Shuffle(len(lines), func(i, j int) { lines[i], lines[j] = lines[j], lines[i] })
	return bytes.Join(lines, nil)
}

// BenchmarkFleet reads the pages of 200 targets in turn, so that each is evicted from the CPU
// caches before its next scrape.
func BenchmarkFleet(b *testing.B) {
	const targets, series = 200, 1000
	fleet := testbed.NewFleet(testbed.FleetConfig{Targets: targets, Series: series - 1})
	run := func(name string, every int, sink telemetry.Sink, change func(page []byte) []byte) {
		b.Run(name, func(b *testing.B) {
			w := newTestWalk(defaultRules(), sink)
			w.auditor.every = every
			memories, pages := make([]Cache, targets), make([][]byte, targets)
			visit := func(i int) {
				w.visit.Memory = &memories[i%targets]
				if err := w.scrape(pages[i%targets], mediaText); err != nil || w.Total != series || w.auditor.damaged > 0 {
					b.Fatal(err, w.Total, w.auditor.damaged)
				}
				w.commit(false)
			}
			for i := range 2 * targets {
				pages[i%targets] = change(fleet.Exposition(i%targets, uint64(7+i/targets)))
				visit(i)
			}
			began, i := processTime(), 0
			for b.Loop() {
				visit(i)
				i++
			}
			b.ReportMetric(float64(processTime()-began)/float64(b.N*series), "cpu-ns/sample")
		})
	}
	same := func(page []byte) []byte { return page }
	run("known", auditEvery, &nullSink{}, same)
	run("without audit", 1<<40, &nullSink{}, same)
	run("all audited", 1, &nullSink{}, same)
	run("dropped", auditEvery, &droppingSink{}, same)
}

// BenchmarkShuffled is BenchmarkFleet for pages whose lines come in another
// order each time.
func BenchmarkShuffled(b *testing.B) {
	const series = 1000
	r, fleet := rand.New(rand.NewPCG(1, 2)), testbed.NewFleet(testbed.FleetConfig{Targets: 20, Series: series - 1})
	var pages [10][20][]byte
	for k := range pages {
		for i := range pages[k] {
			pages[k][i] = shuffleLines(fleet.Exposition(i, uint64(1+k)), r)
		}
	}
	w := newTestWalk(defaultRules(), &nullSink{})
	var memories [20]Cache
	began, n := processTime(), 0
	for b.Loop() {
		w.visit.Memory = &memories[n%20]
		if err := w.scrape(pages[n/20%10][n%20], mediaText); err != nil || w.Total != series || w.auditor.damaged > 0 {
			b.Fatal(err, w.Total, w.auditor.damaged)
		}
		w.commit(false)
		n++
	}
	b.ReportMetric(float64(processTime()-began)/float64(b.N*series), "cpu-ns/sample")
}
