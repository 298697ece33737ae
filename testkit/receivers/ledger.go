package receivers

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"
)

// A Sample is a sample or histogram that was sent to a receiver.
type Sample struct {
	Series  string
	T       int64 // Unix ms
	V       float64
	Offered int // number of requests that contained it, including requests that hit a fault
	Written int // number of times it was written; a database stores duplicates once
}

// A ledger records the requests, samples and responses of a Receiver.
type ledger struct {
	samples   map[string]map[int64]Sample // by series and time
	newest    map[string]int64            // newest written timestamp of each series
	admitted  map[string]bool             // series within the series limit
	expired   map[string][]timeRange      // by series: unwritten ranges that have become too old
	minTime   int64                       // older samples are rejected
	arrivals  []time.Time                 // of all requests
	responses map[int]int                 // count by status
}

// A timeRange is an open interval of timestamps.
type timeRange struct{ after, before int64 }

func newLedger() ledger {
	return ledger{
		samples:   map[string]map[int64]Sample{},
		newest:    map[string]int64{},
		admitted:  map[string]bool{},
		expired:   map[string][]timeRange{},
		minTime:   math.MinInt64,
		responses: map[int]int{},
	}
}

// recordRequest records the arrival of a request and its samples.
func (l *ledger) recordRequest(now time.Time, points []Point) {
	l.arrivals = append(l.arrivals, now)
	for _, p := range points {
		if p.Exemplar != "" {
			continue
		}

		times := l.samples[p.Series]
		if times == nil {
			times = map[int64]Sample{}
			l.samples[p.Series] = times
		}

		s, known := times[p.T]
		if !known {
			s = Sample{Series: p.Series, T: p.T, V: p.V}
		}
		s.Offered++
		times[p.T] = s
	}
}

func (l *ledger) admitSeries(series string) { l.admitted[series] = true }

// recordCommit records the committed points of a request. If points within the request are out of
// order, the store keeps the first.
func (l *ledger) recordCommit(points []Point) {
	for _, p := range points {
		last, known := l.newest[p.Series]
		isOutOfOrder := known && p.T < last
		if p.Exemplar != "" || isOutOfOrder {
			continue
		}

		if !known && l.minTime > math.MinInt64 {
			l.expired[p.Series] = []timeRange{{math.MinInt64, l.minTime}}
		}
		l.newest[p.Series] = p.T

		s := l.samples[p.Series][p.T]
		s.Written++
		l.samples[p.Series][p.T] = s
	}
}

// newestTimes returns the newest written timestamp of each matching series.
func (l *ledger) newestTimes(series func(string) bool) map[string]int64 {
	newest := maps.Clone(l.newest)
	maps.DeleteFunc(newest, func(name string, _ int64) bool { return !series(name) })
	return newest
}

// setMinTime records that samples older than minTime are no longer accepted.
func (l *ledger) setMinTime(minTime int64) {
	l.minTime = minTime
	for series, newest := range l.newest {
		if newest >= minTime {
			continue
		}

		ranges := l.expired[series]
		if n := len(ranges); n > 0 && ranges[n-1].after == newest {
			ranges[n-1].before = minTime
		} else {
			l.expired[series] = append(ranges, timeRange{newest, minTime})
		}
	}
}

// isExpired reports whether a sample became too old before it arrived. See Config.Busy.
func (l *ledger) isExpired(series string, t int64) bool {
	if _, known := l.newest[series]; !known {
		return t < l.minTime
	}
	return slices.ContainsFunc(l.expired[series], func(s timeRange) bool { return t > s.after && t < s.before })
}

// A rejectionState is a rejection rule with the newest timestamps that its series had when the rule
// took effect.
type rejectionState struct {
	Rejection
	started       bool
	newestAtStart map[string]int64
}

func (s *rejectionState) isActive(now time.Time) bool {
	now = now.Round(0) // the wall clock, like the timestamps in coversSample; the monotonic one may drift
	hasEnded := !s.Until.IsZero() && !now.Before(s.Until)
	return s.started && !hasEnded
}

// coversSample reports whether s would have rejected a sample: the sample had not arrived when s
// started, and its timestamp precedes the end of s.
func (s *rejectionState) coversSample(series string, t int64) bool {
	hasEnded := !s.Until.IsZero() && t >= s.Until.Add(s.Recovery).UnixMilli()
	if !s.started || !s.Series(series) || hasEnded {
		return false
	}

	newest, known := s.newestAtStart[series]
	return !known || t > newest
}

// IsExpected reports whether the receiver would have accepted a sample of series at t (Unix ms) if it had
// arrived alone and in order. The sample need not have been sent.
func (r *Receiver) IsExpected(series string, t int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.isExpectedLocked(series, t)
}

// isExpectedLocked reports whether a sample is expected. The caller must hold mu.
func (r *Receiver) isExpectedLocked(series string, t int64) bool {
	for _, f := range r.rejections {
		if f.coversSample(series, t) {
			return false
		}
	}

	return !r.isOverSeriesLimit(series) && !r.ledger.isExpired(series, t)
}

// Written returns how often a sample of series at t was written.
func (r *Receiver) Written(series string, t int64) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ledger.samples[series][t].Written
}

// Offered returns the number of requests that contained a sample of series at t.
func (r *Receiver) Offered(series string, t int64) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ledger.samples[series][t].Offered
}

// Samples returns the received samples of a series, written or not, sorted by time.
func (r *Receiver) Samples(series string) []Sample {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.SortedFunc(maps.Values(r.ledger.samples[series]), byTime)
}

// Series returns the names of all series for which a sample was received.
func (r *Receiver) Series() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Sorted(maps.Keys(r.ledger.samples))
}

// Missing returns the expected samples that were received but never written.
func (r *Receiver) Missing() (missing []Sample) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for series, times := range r.ledger.samples {
		for t, s := range times {
			if s.Written == 0 && r.isExpectedLocked(series, t) {
				missing = append(missing, s)
			}
		}
	}

	slices.SortFunc(missing, byTime)
	return missing
}

func byTime(a, b Sample) int { return cmp.Or(cmp.Compare(a.T, b.T), cmp.Compare(a.Series, b.Series)) }

// Requests returns the number of requests that arrived in [from, until).
func (r *Receiver) Requests(from, until time.Time) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, at := range r.ledger.arrivals {
		if !at.Before(from) && at.Before(until) {
			n++
		}
	}
	return n
}

// PerMinute returns the number of requests in each minute since the first request.
func (r *Receiver) PerMinute() (minutes []int) {
	r.mu.Lock()
	defer r.mu.Unlock()

	for _, at := range r.ledger.arrivals {
		n := int(at.Sub(r.ledger.arrivals[0]) / time.Minute)
		for len(minutes) <= n {
			minutes = append(minutes, 0)
		}
		minutes[n]++
	}
	return minutes
}

// Responses returns the number of responses by status. Status 0 means no response.
func (r *Receiver) Responses() map[int]int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.ledger.responses)
}
