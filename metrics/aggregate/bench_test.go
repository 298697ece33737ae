package aggregate

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

const (
	benchTargets = 1000
	benchSeries  = 1000 // of each target; twenty targets have the same groups
	benchInputs  = benchTargets * benchSeries
)

// A nullSink accepts everything at no cost.
type nullSink struct {
	telemetry.Sink
	id telemetry.SinkID
}

func (s nullSink) Resolve(telemetry.Labels, *telemetry.Metadata) telemetry.Handle {
	return s.id.Handle(1)
}
func (nullSink) Epoch() telemetry.Epoch        { return 1 }
func (nullSink) Append(*telemetry.Batch) error { return nil }
func (nullSink) Release([]telemetry.Handle)    {}

// A benchFleet drives nodes in virtual time, without the transport and the disk.
type benchFleet struct {
	b       *testing.B
	now     time.Time
	runners map[string]*runner
	names   []string
	batches []telemetry.Batch
	sent    int
}

func newBenchFleet(b *testing.B, match string, names ...string) *benchFleet {
	f := &benchFleet{b: b, now: time.UnixMilli(1_800_000_000_000), runners: map[string]*runner{}, names: names}
	rules := []aggregation.Rule{newRule(match, aggregation.ByName)}
	var members []owner.Member
	for _, name := range names {
		members = append(members, owner.Member{Name: name})
	}
	for _, name := range names {
		next := nullSink{id: telemetry.NewSinkID()}
		a := New(Config{Self: name}, Settings{Rules: rules, Interval: testInterval, Delay: testDelay, Next: next})
		a.clock = func() time.Time { return f.now }
		a.node.SetView(owner.NewView(members...))
		f.runners[name] = &runner{Aggregator: a, outputs: outputWriter{next: a.next}}
	}

	for target := range benchTargets {
		a := f.runners[names[target%len(names)]]
		batch := telemetry.Batch{Epoch: a.Epoch(), Source: telemetry.FromScrape}
		for i := range benchSeries {
			lset := labels.FromStrings("__name__", "requests_total", "job", fmt.Sprint("service-", target/20),
				"path", fmt.Sprint("/api/", i), "pod", fmt.Sprint("pod-", target))
			batch.Samples = append(batch.Samples, telemetry.Sample{Handle: a.Resolve(lset, nil), V: float64(i * 100)})
		}
		f.batches = append(f.batches, batch)
	}
	return f
}

// runInterval scrapes every target once, and lets the nodes work after each second.
func (f *benchFleet) runInterval() {
	for target := range f.batches {
		batch := &f.batches[target]
		for i := range batch.Samples {
			batch.Samples[i].T = f.now.UnixMilli()
			batch.Samples[i].V++
		}
		if err := f.runners[f.names[target%len(f.names)]].Append(batch); err != nil {
			f.b.Fatal(err)
		}

		f.now = f.now.Add(testInterval / benchTargets)
		if f.now.UnixMilli()%1000 == 0 {
			for _, name := range f.names {
				f.advance(f.runners[name])
			}
		}
	}
}

func (f *benchFleet) advance(r *runner) {
	for !r.node.Next().After(f.now) {
		plan := r.node.Advance(f.now)
		r.writeOutputs(plan)
		for _, request := range plan.Requests {
			body := request.AppendBody(nil)
			f.sent += len(body)
			response, err := f.runners[request.Node].node.Receive(f.now, r.cfg.Self, body)
			r.node.Complete(f.now, request, response, err)
		}
		if plan.MustSave {
			wire.EncodeFile(0, r.node.ListStates())
		}
	}
}

func benchFleetOf(b *testing.B, match string, names ...string) {
	f := newBenchFleet(b, match, names...)
	for range 4 {
		f.runInterval()
	}

	f.sent = 0
	for b.Loop() {
		f.runInterval()
	}
	samples := float64(b.N * benchInputs)
	b.ReportMetric(float64(b.Elapsed())/samples, "ns/input")
	b.ReportMetric(float64(f.sent)/samples, "sent-B/input")

	f.batches = nil
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	b.ReportMetric(float64(stats.HeapAlloc)/benchInputs, "heap-B/input")
	runtime.KeepAlive(f)
}

func BenchmarkOneNode(b *testing.B)    { benchFleetOf(b, "requests_total", "a") }
func BenchmarkThreeNodes(b *testing.B) { benchFleetOf(b, "requests_total", "a", "b", "c") }
func BenchmarkUnmatched(b *testing.B)  { benchFleetOf(b, "other_total", "a") }
