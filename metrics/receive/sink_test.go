package receive

import (
	"context"
	"slices"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A recordingSink records all calls and checks that they follow the Sink contract.
type recordingSink struct {
	t  *testing.T
	id telemetry.SinkID

	mu        sync.Mutex
	epoch     telemetry.Epoch
	drop      func(telemetry.Labels) bool
	byLabels  map[telemetry.Labels]int
	lsets     []telemetry.Labels
	mds       []*telemetry.Metadata
	holds     []int
	resolved  int
	batches   []telemetry.Batch // with copies of the slices
	keys      map[string]uint64 // labels -> batch key
	flushes   int
	appendErr error
	onFlush   func() error
}

func newRecordingSink(t *testing.T) *recordingSink {
	return &recordingSink{
		t: t, id: telemetry.NewSinkID(), epoch: telemetry.NextEpoch(),
		byLabels: map[telemetry.Labels]int{}, keys: map[string]uint64{},
		drop: func(telemetry.Labels) bool { return false },
	}
}

func (rs *recordingSink) Resolve(lset telemetry.Labels, md *telemetry.Metadata) telemetry.Handle {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.resolved++
	if rs.drop(lset) {
		return telemetry.Dropped
	}
	i, known := rs.byLabels[lset]
	if !known {
		i = len(rs.lsets)
		rs.byLabels[lset] = i
		rs.lsets = append(rs.lsets, lset.Copy())
		rs.mds = append(rs.mds, nil)
		rs.holds = append(rs.holds, 0)
	}
	if md != nil {
		copied := *md
		rs.mds[i] = &copied
	}
	rs.holds[i]++
	return rs.id.Handle(i + 1)
}

func (rs *recordingSink) Epoch() telemetry.Epoch {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return rs.epoch
}

// changeEpoch simulates a rule change.
func (rs *recordingSink) changeEpoch() {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.epoch = telemetry.NextEpoch()
}

func (rs *recordingSink) Append(b *telemetry.Batch) error {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if b.Epoch != rs.epoch {
		return telemetry.ErrEpoch
	}
	if rs.appendErr != nil {
		return rs.appendErr
	}
	for _, s := range b.Samples {
		i, ours := rs.id.Index(s.Handle)
		if !ours || rs.holds[i-1] == 0 {
			rs.t.Errorf("a sample with handle %x, which is not held", s.Handle)
			continue
		}
		name := rs.lsets[i-1].String()
		if key, seen := rs.keys[name]; seen && key != b.Key {
			rs.t.Errorf("%s in batches with keys %x and %x", name, key, b.Key)
		}
		rs.keys[name] = b.Key
	}
	rs.batches = append(rs.batches, telemetry.Batch{
		Key: b.Key, Samples: slices.Clone(b.Samples), Histograms: slices.Clone(b.Histograms),
		Exemplars: slices.Clone(b.Exemplars), Starts: slices.Clone(b.Starts),
	})
	return nil
}

func (rs *recordingSink) Flush(context.Context) error {
	rs.mu.Lock()
	rs.flushes++
	f := rs.onFlush
	rs.mu.Unlock()
	if f != nil {
		return f()
	}
	return nil
}

func (rs *recordingSink) Release(handles []telemetry.Handle) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	for _, h := range handles {
		i, ours := rs.id.Index(h)
		if !ours {
			rs.t.Errorf("release of handle %x of another sink", h)
			continue
		}
		rs.holds[i-1]--
		if rs.holds[i-1] < 0 {
			rs.t.Errorf("%s released more often than resolved", rs.lsets[i-1])
		}
	}
}

func (rs *recordingSink) countHolds() int {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	n := 0
	for _, h := range rs.holds {
		n += h
	}
	return n
}

// indexOf returns the index of the first series with that name.
func (rs *recordingSink) indexOf(name string) int {
	return slices.IndexFunc(rs.lsets, func(lset telemetry.Labels) bool { return lset.Get("__name__") == name })
}

type recordedSample struct {
	Labels   string
	T, Start int64
	V        float64
}

// samples returns the samples in the order of their series, then of arrival.
func (rs *recordingSink) samples() []recordedSample {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	var out []recordedSample
	for _, b := range rs.batches {
		for i, s := range b.Samples {
			at, _ := rs.id.Index(s.Handle)
			next := recordedSample{Labels: rs.lsets[at-1].String(), T: s.T, V: s.V}
			for _, start := range b.Starts {
				if start.Index == i {
					next.Start = start.T
				}
			}
			out = append(out, next)
		}
	}
	slices.SortStableFunc(out, func(a, b recordedSample) int { return compare(a.Labels, b.Labels) })
	return out
}

func compare(a, b string) int {
	switch {
	case a < b:
		return -1
	case a > b:
		return 1
	}
	return 0
}
