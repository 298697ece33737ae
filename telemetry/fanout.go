package telemetry

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/supervise"
)

// Fanout returns a sink that forwards to each of sinks. A single sink is returned as it is, so the
// common case has no overhead. With no sinks, every series is dropped.
func Fanout(sinks []Sink) Sink {
	if len(sinks) == 1 {
		return sinks[0]
	}
	return &fanout{
		id:     NewSinkID(),
		epoch:  NextEpoch(),
		sinks:  slices.Clone(sinks),
		byKey:  map[string]int{},
		series: [][]Handle{nil},
		holds:  []int{0},
		drops:  []accounting.Drop{nil},
	}
}

// A fanout's handle is an index into a list of lists of handles, one for each
// next sink.
type fanout struct {
	id    SinkID
	epoch Epoch
	sinks []Sink

	mu     sync.RWMutex
	byKey  map[string]int    // encoded list of handles -> index into series
	series [][]Handle        // index 0 is never used
	holds  []int             // per entry of series
	drops  []accounting.Drop // per entry of series, for the sinks that drop it
	free   []int             // unused indexes into series
}

// Epoch returns the newest of the sinks' epochs, so it changes whenever one of them does.
func (f *fanout) Epoch() Epoch {
	newest := f.epoch
	for _, s := range f.sinks {
		newest = max(newest, s.Epoch())
	}
	return newest
}

func (f *fanout) Resolve(lset Labels, md *Metadata) Handle {
	list := make([]Handle, len(f.sinks))
	accepted := false
	for i, s := range f.sinks {
		list[i] = s.Resolve(lset, md)
		accepted = accepted || list[i] != Dropped
	}
	if !accepted {
		return Dropped
	}

	drop := f.joinDrops(lset, list)
	f.mu.Lock()
	defer f.mu.Unlock()

	key := keyOf(list)
	i, known := f.byKey[key]
	if !known {
		i = f.addLocked(list)
		f.byKey[key] = i
	}
	f.holds[i]++
	f.drops[i] = drop
	return f.id.Handle(i)
}

// FindDrop implements accounting.DropFinder.
func (f *fanout) FindDrop(lset Labels) accounting.Drop {
	return f.joinDrops(lset, make([]Handle, len(f.sinks)))
}

// joinDrops returns the Drop of all sinks whose handle for a series is Dropped.
func (f *fanout) joinDrops(lset Labels, handles []Handle) (drop accounting.Drop) {
	for i, h := range handles {
		if h == Dropped {
			drop = accounting.JoinDrops(drop, accounting.FindDrop(f.sinks[i], lset))
		}
	}
	return drop
}

// tallyDrops returns the samples of b that some of the sinks drop.
func (f *fanout) tallyDrops(b *Batch) (tally accounting.DropTally) {
	f.mu.RLock()
	defer f.mu.RUnlock()

	// Adjacent samples usually have the same Drop.
	var last accounting.Drop
	run := 0
	add := func(h Handle) {
		if i, ours := f.id.Index(h); ours && i < len(f.drops) && f.drops[i] != nil {
			if f.drops[i] != last {
				tally.Add(last, run)
				last = f.drops[i]
				run = 0
			}
			run++
		}
	}

	for _, s := range b.Samples {
		add(s.Handle)
	}
	for _, h := range b.Histograms {
		add(h.Handle)
	}
	tally.Add(last, run)
	return tally
}

// addLocked adds an entry to series and returns its index. The caller must hold mu.
func (f *fanout) addLocked(list []Handle) int {
	if n := len(f.free); n > 0 {
		i := f.free[n-1]
		f.free = f.free[:n-1]
		f.series[i] = list
		return i
	}

	f.series = append(f.series, list)
	f.holds = append(f.holds, 0)
	f.drops = append(f.drops, nil)
	return len(f.series) - 1
}

// Route implements RenameRouter.
func (f *fanout) Route(h Handle, visit func(Sink, Handle)) bool {
	var list []Handle
	f.mu.RLock()
	if i, ours := f.id.Index(h); ours && i < len(f.series) {
		list = f.series[i]
	}
	f.mu.RUnlock()

	for k, next := range list {
		visit(f.sinks[k], next)
	}
	return list != nil
}

// CommitSoon implements Committer.
func (f *fanout) CommitSoon() {
	for _, s := range f.sinks {
		CommitSoon(s)
	}
}

func (f *fanout) Release(handles []Handle) {
	perSink := make([][]Handle, len(f.sinks))
	f.mu.Lock()
	for _, h := range handles {
		i, ours := f.id.Index(h)
		if !ours || i >= len(f.series) || f.holds[i] == 0 {
			continue
		}

		for k, next := range f.series[i] {
			perSink[k] = append(perSink[k], next)
		}
		f.holds[i]--
		if f.holds[i] == 0 {
			delete(f.byKey, keyOf(f.series[i]))
			f.series[i] = nil
			f.drops[i] = nil
			f.free = append(f.free, i)
		}
	}
	f.mu.Unlock()

	for k, s := range f.sinks {
		s.Release(perSink[k])
	}
}

// Append appends b to each sink, with that sink's handles. An error from one sink does not affect
// the others, but if b.Epoch is out of date no sink receives the batch. A sink whose epoch changes
// after that check still receives its part, under the old rules, because other sinks already have
// theirs and the caller must not retry.
func (f *fanout) Append(b *Batch) error {
	newest := f.epoch
	epochs := make([]Epoch, len(f.sinks))
	for k, s := range f.sinks {
		epochs[k] = s.Epoch()
		newest = max(newest, epochs[k])
	}
	if b.Epoch != newest {
		return ErrEpoch
	}

	var errs []error
	hasDrops := false
	for k, s := range f.sinks {
		part := f.translateBatch(b, k)
		hasDrops = hasDrops || len(part.Samples)+len(part.Histograms) < len(b.Samples)+len(b.Histograms)

		part.Epoch = epochs[k]
		err := s.Append(part)
		for errors.Is(err, ErrEpoch) {
			part.Epoch = s.Epoch()
			err = s.Append(part)
		}
		if err != nil {
			errs = append(errs, err)
		}
	}

	if hasDrops {
		f.tallyDrops(b).Commit()
	}
	return errors.Join(errs...)
}

// translateBatch returns a copy of b with the handles of sink k, without the series that the sink
// drops.
func (f *fanout) translateBatch(b *Batch, k int) *Batch {
	f.mu.RLock()
	defer f.mu.RUnlock()

	next := func(h Handle) Handle {
		i, ours := f.id.Index(h)
		if !ours || i >= len(f.series) || f.series[i] == nil {
			return Dropped
		}
		return f.series[i][k]
	}

	out := &Batch{Key: b.Key, Scope: b.Scope, Discovery: b.Discovery, Source: b.Source}
	out.History = b.History
	out.History.Added = nil
	for _, h := range b.History.Added {
		out.History.Added = append(out.History.Added, next(h))
	}

	out.Samples = make([]Sample, 0, len(b.Samples))
	starts := b.Starts
	for i, s := range b.Samples {
		var start int64
		if len(starts) > 0 && starts[0].Index == i {
			start = starts[0].T
			starts = starts[1:]
		}

		s.Handle = next(s.Handle)
		if s.Handle == Dropped {
			continue
		}
		if start != 0 {
			out.Starts = append(out.Starts, Start{Index: len(out.Samples), T: start})
		}
		out.Samples = append(out.Samples, s)
	}

	for _, h := range b.Histograms {
		h.Handle = next(h.Handle)
		if h.Handle != Dropped {
			out.Histograms = append(out.Histograms, h)
		}
	}

	for _, e := range b.Exemplars {
		e.Handle = next(e.Handle)
		if e.Handle != Dropped {
			out.Exemplars = append(out.Exemplars, e)
		}
	}
	return out
}

func (f *fanout) Flush(ctx context.Context) error {
	var errs []error
	for _, s := range f.sinks {
		errs = append(errs, s.Flush(ctx))
	}
	return errors.Join(errs...)
}

// Delivered waits for all sinks concurrently.
func (f *fanout) Delivered(ctx context.Context) error {
	errs := make([]error, len(f.sinks))
	var wg supervise.Parallel
	for i, s := range f.sinks {
		wg.Go(func() { errs[i] = Delivered(ctx, s) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// keyOf encodes a list of handles as a map key.
func keyOf(list []Handle) string {
	b := make([]byte, 0, 8*len(list))
	for _, h := range list {
		for shift := 0; shift < 64; shift += 8 {
			b = append(b, byte(h>>shift))
		}
	}
	return string(b)
}
