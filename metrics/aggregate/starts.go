package aggregate

import (
	"cmp"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// The first value of a counter counts only if its source shows that it has just started at zero: see
// telemetry.History. The owner of the shard ignores that for an input that it knows.
//
// A new process or line is no proof, because an exporter may show the old totals of another system. Unless
// its values are small, a cohort therefore waits for the next scrape, which shows how fast they grow.

const (
	// A value is small if it needs no more than smallRate events per millisecond, in at least minAge. Without
	// minAge, a few events just after a start would look like an old total.
	smallRate = 1
	minAge    = 10_000

	// First values are old totals if they need this multiple of their later rate. A series that a page
	// gains may well begin with a burst.
	maxProcessBurst = 100
	maxAddedBurst   = 1000

	// maxEnded limits startTable.ended to about 5 MB.
	maxEnded = 100_000
)

// A startTable has the starts of new inputs. Times are Unix milliseconds.
type startTable struct {
	young   map[int]youngInput // by index, for the inputs with isYoung
	cohorts map[uint64]*cohort // by the key of their batches
	waiting map[int]uint64     // that key, by the indexes of their inputs

	// ended has the time of the last sample of released inputs, by Series.Key. It usually outlasts the
	// baselines at their owners.
	ended *cache.Cache[uint64, int64]
}

func newStartTable() startTable {
	return startTable{
		young:   map[int]youngInput{},
		cohorts: map[uint64]*cohort{},
		waiting: map[int]uint64{},
		ended:   cache.New[uint64, int64](maxEnded, math.MaxInt),
	}
}

// A youngInput repeats its hint for a while, because an owner that crashes loses its queue.
type youngInput struct {
	hint  wire.Hint
	until int64
}

// A cohort is the inputs that have had their first values in one scrape.
type cohort struct {
	start     int64
	isProcess bool // start is that of their process
	first     map[int]timedValue
}

type timedValue struct {
	t int64
	v float64
}

func (c *cohort) isSmall(f timedValue) bool {
	return f.v <= smallRate*float64(max(f.t-c.start, minAge))
}

func (c *cohort) countLarge() (n int) {
	for _, f := range c.first {
		if !c.isSmall(f) {
			n++
		}
	}
	return n
}

// isPlausible reports whether the first values can have accrued since the start, given the next ones. The
// majority decides for all, so that the parts of a histogram stay consistent.
func (c *cohort) isPlausible(next map[int]timedValue) bool {
	maxBurst := float64(maxAddedBurst)
	if c.isProcess {
		maxBurst = maxProcessBurst
	}

	var growing, old, positive int
	for index, f := range c.first {
		if f.v <= 0 {
			continue
		}
		positive++

		if n := next[index]; n.v > f.v && n.t > f.t {
			const minSpan = 1000 // the start of a process has an error of up to a second
			expected := (n.v - f.v) / float64(n.t-f.t) * float64(max(f.t-c.start, minSpan))
			growing++
			if f.v > maxBurst*expected {
				old++
			}
		}
	}

	if growing > 0 {
		return 2*old < growing
	}
	return !c.isProcess || 2*c.countLarge() < positive
}

// findStartsLocked sets isYoung for the inputs of b that count from zero. The caller must hold mu, as for the
// functions below.
func (a *Aggregator) findStartsLocked(b *telemetry.Batch, now int64) {
	if c := a.starts.cohorts[b.Key]; c != nil {
		a.judgeCohortLocked(c, b, now)
	}

	// Before the current rules, a series may have passed or been in another group.
	h := &b.History
	since := max(h.Since, a.policy.Load().since)
	switch {
	case h.Since == 0:
	case b.Source == telemetry.FromOther:
		a.useStartTimestampsLocked(b, since, now)
	case len(h.Added) > 0:
		a.addCohortLocked(&cohort{start: h.Since}, b, now)
	case h.ProcessStart > since:
		a.addCohortLocked(&cohort{start: h.ProcessStart, isProcess: true}, b, now)
	}
}

// visitCountersLocked calls visit for each value of b that a rule takes as a counter. The value of a native
// histogram is its count. isFirst says that this node has queued no sample of the input.
func (a *Aggregator) visitCountersLocked(b *telemetry.Batch, visit func(index int, v timedValue, isFirst bool)) {
	for _, s := range b.Samples {
		index, in := a.findInputLocked(s.Handle)
		if in != nil && in.isCounter() && !value.IsStaleNaN(s.V) {
			visit(index, timedValue{s.T, s.V}, in.Last == 0)
		}
	}

	for _, s := range b.Histograms {
		index, in := a.findInputLocked(s.Handle)
		if in == nil || isGaugeHistogram(s) {
			continue
		}
		if native := a.findNativeLocked(index); native.isTaken {
			visit(index, timedValue{s.T, countObservations(s)}, native.Last == 0)
		}
	}
}

func countObservations(s telemetry.HistogramSample) float64 {
	if s.H != nil {
		return float64(s.H.Count)
	}
	return s.FH.Count
}

// addCohortLocked fills c with the new inputs of a scrape, and accepts it or makes it wait.
func (a *Aggregator) addCohortLocked(c *cohort, b *telemetry.Batch, now int64) {
	isAdded := make(map[telemetry.Handle]bool, len(b.History.Added))
	for _, h := range b.History.Added {
		isAdded[h] = true
	}

	c.first = map[int]timedValue{}
	a.visitCountersLocked(b, func(index int, v timedValue, isFirst bool) {
		if !isFirst || !(c.isProcess || isAdded[a.id.Handle(index)]) {
			return
		}

		ended, hasEnded := a.starts.ended.Get(a.inputs.at(index).Key())
		if hasEnded && ended >= b.History.ProcessStart {
			a.setHintLocked(index, wire.SpansGap, now) // it returns, and only its owner can detect a reset
		} else {
			c.first[index] = v
		}
	})

	switch {
	case len(c.first) == 0:
	case !c.isProcess && c.countLarge() == 0:
		a.acceptCohortLocked(c, now)
	default:
		a.starts.cohorts[b.Key] = c
		for index := range c.first {
			a.starts.waiting[index] = b.Key
		}
	}
}

// judgeCohortLocked ends the wait of a cohort with the next batch of its target, which may have only markers.
func (a *Aggregator) judgeCohortLocked(c *cohort, b *telemetry.Batch, now int64) {
	next := map[int]timedValue{}
	a.visitCountersLocked(b, func(index int, v timedValue, _ bool) {
		if _, ok := c.first[index]; ok {
			next[index] = v
		}
	})
	if c.isPlausible(next) {
		a.acceptCohortLocked(c, now)
	}

	delete(a.starts.cohorts, b.Key)
	for index := range c.first {
		delete(a.starts.waiting, index)
	}
}

func (a *Aggregator) acceptCohortLocked(c *cohort, now int64) {
	for index, f := range c.first {
		// The clock of the target may be ahead, and its own timestamps behind.
		a.setHintLocked(index, wire.StartedAt(max(min(c.start, f.t-1), 0)), now)
	}
}

// useStartTimestampsLocked trusts the recent start timestamps of received series.
func (a *Aggregator) useStartTimestampsLocked(b *telemetry.Batch, since, now int64) {
	// A start that equals the time of its sample means that it is unknown.
	isRecent := func(start, t int64) bool { return start > since && start < t && t-start <= shard.Lookback }

	for _, start := range b.Starts {
		s := &b.Samples[start.Index]
		if !isRecent(start.T, s.T) {
			continue
		}
		if index, in := a.findInputLocked(s.Handle); in != nil && in.isCounter() && in.Last == 0 {
			a.setHintLocked(index, wire.StartedAt(start.T), now)
		}
	}

	for _, s := range b.Histograms {
		index, in := a.findInputLocked(s.Handle)
		if in != nil && isRecent(s.ST, s.T) && a.findNativeLocked(index).Last == 0 {
			a.setHintLocked(index, wire.StartedAt(s.ST), now)
		}
	}
}

func (a *Aggregator) setHintLocked(index int, hint wire.Hint, now int64) {
	// The sample is in a checkpoint after one interval and the delay, and the next scrape follows within
	// another interval.
	repeat := 2*a.settings.Interval + a.settings.Delay

	a.inputs.at(index).set(isYoung, true)
	a.starts.young[index] = youngInput{hint: hint, until: now + repeat.Milliseconds()}
}

// useHintLocked returns the hint that setHintLocked has set for an input, or none.
func (a *Aggregator) useHintLocked(index int, now int64) wire.Hint {
	in := a.inputs.at(index)
	if !in.has(isYoung) {
		return 0
	}

	young := a.starts.young[index]
	if now > young.until {
		in.set(isYoung, false)
		delete(a.starts.young, index)
	}
	return young.hint
}

// noteEndedLocked must precede the removal of an input.
func (a *Aggregator) noteEndedLocked(index int, in *input) {
	t := &a.starts
	last := in.Last
	if native := a.inputs.natives[index]; native != nil {
		last = max(last, native.Last)
	}
	if last != 0 {
		t.ended.Put(in.Key(), last, 0)
	}

	delete(t.young, index)
	key, isWaiting := t.waiting[index]
	if !isWaiting {
		return
	}

	delete(t.waiting, index)
	delete(t.cohorts[key].first, index)
	if len(t.cohorts[key].first) == 0 {
		delete(t.cohorts, key)
	}
}

// isStartZero reports whether b.Samples[i] is a zero that the source has put at the start timestamp of the
// next sample.
func isStartZero(b *telemetry.Batch, i int) bool {
	at, ok := slices.BinarySearchFunc(b.Starts, i+1, func(s telemetry.Start, index int) int { return cmp.Compare(s.Index, index) })
	zero := b.Samples[i]
	return ok && zero.V == 0 && b.Starts[at].T == zero.T && b.Samples[i+1].Handle == zero.Handle
}

// isNativeStartZero is like isStartZero for b.Histograms[i].
func isNativeStartZero(b *telemetry.Batch, i int) bool {
	if i+1 == len(b.Histograms) {
		return false
	}
	zero, next := b.Histograms[i], b.Histograms[i+1]
	return countObservations(zero) == 0 && next.ST == zero.T && next.Handle == zero.Handle
}
