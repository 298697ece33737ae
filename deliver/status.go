package deliver

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// Totals are a signal's counters since the start of the process.
type Totals struct {
	Sent, SentBytes int64
	Dropped         map[string]int64 // by reason; excludes items lost to the size limit of a queue
}

// A Status is a snapshot of the state of an endpoint.
type Status struct {
	status.Endpoint           // Component is not set
	Oldest          time.Time // time of the oldest undelivered item; zero: none
	LastError       string    // of the last failed request
	Rejected        int64     // requests that were not retried
	Lanes           int       // lanes for new items; 0: the signal does not scale them
}

// Status returns the state of the endpoint.
func (e *Endpoint) Status(t Totals, now time.Time) Status {
	stats, side := e.Stats(), e.side.stats()
	s := Status{Endpoint: status.Endpoint{
		Name: e.cfg.Key(), URL: e.cfg.Redacted(), Unit: e.cfg.Items,
		Backlog: stats.Items, Bytes: stats.Bytes, Apart: side.Items,
		Sent: t.Sent, SentBytes: t.SentBytes, Dropped: map[string]int64{}, Retried: e.load.retried.Load(),
	}}
	s.Rejected = e.load.rejected.Load()
	maps.Copy(s.Dropped, t.Dropped)
	s.Dropped[FullReason] += stats.DroppedItems + side.DroppedItems
	maps.DeleteFunc(s.Dropped, func(_ string, n int64) bool { return n == 0 })
	for _, t := range []int64{stats.OldestTime, side.OldestTime} {
		if oldest := time.UnixMilli(t); t != 0 && (s.Oldest.IsZero() || oldest.Before(s.Oldest)) {
			s.Oldest, s.Lag = oldest, max(0, now.Sub(oldest))
		}
	}
	if stats.Degraded != nil {
		s.Err = stats.Degraded.Error()
	}
	h := &e.health
	h.mu.Lock()
	defer h.mu.Unlock()
	s.LastError = status.HidePasswords(h.lastError)
	if !h.failingSince.IsZero() {
		s.FailingSince, s.Err, s.Refused = h.failingSince, s.LastError, h.rejecting
		if h.retryAt.After(now) {
			s.NextAttempt = h.retryAt
		}
	}
	if h.queueError != "" {
		s.Err = h.queueError
	}
	return s
}

// Plus merges the states of two endpoints that users see as one, under the name of s.
func (s Status) Plus(o Status) Status {
	s.Backlog, s.Bytes, s.Apart = s.Backlog+o.Backlog, s.Bytes+o.Bytes, s.Apart+o.Apart
	s.Sent, s.SentBytes, s.Retried = s.Sent+o.Sent, s.SentBytes+o.SentBytes, s.Retried+o.Retried
	s.Rejected, s.NextAttempt = s.Rejected+o.Rejected, cmp.Or(s.NextAttempt, o.NextAttempt)
	s.Behind, s.HandedOver = max(s.Behind, o.Behind), s.HandedOver+o.HandedOver
	s.WaitsFor, s.Via = cmp.Or(s.WaitsFor, o.WaitsFor), cmp.Or(s.Via, o.Via)
	for _, b := range o.Held {
		s.Held = status.AddBacklog(s.Held, b)
	}
	for _, b := range o.Lost {
		s.Lost = status.AddBacklog(s.Lost, b)
	}
	for _, b := range o.Stranded {
		s.Stranded = status.AddBacklog(s.Stranded, b)
	}
	dropped := map[string]int64{}
	maps.Copy(dropped, s.Dropped)
	s.Dropped = dropped
	for reason, n := range o.Dropped {
		s.Dropped[reason] += n
	}
	if !o.Oldest.IsZero() && (s.Oldest.IsZero() || o.Oldest.Before(s.Oldest)) {
		s.Lag, s.Oldest = o.Lag, o.Oldest
	}
	if s.Err == "" {
		s.Err, s.FailingSince, s.Refused, s.LastError = o.Err, o.FailingSince, o.Refused, cmp.Or(o.LastError, s.LastError)
	}
	return s
}

// Remember adds s to the endpoint's history. It must be called every status.PointEvery.
func (e *Endpoint) Remember(s Status, now time.Time) {
	p := status.Point{
		At: now.Round(0), Lag: s.Lag, Backlog: s.Backlog, Bytes: s.Bytes,
		Sent: s.Sent, SentBytes: s.SentBytes, Failed: s.Retried + s.Rejected,
	}
	for _, n := range s.Dropped {
		p.Dropped += n
	}
	e.history.Add(p)
}

// Trouble returns the reason why the endpoint is unhealthy, or "", and the start of that state.
func (e *Endpoint) Trouble() (reason string, since time.Time) {
	return e.health.describeProblem(e, time.Now())
}

// Endpoints reports the combined state of the endpoints of one component.
type Endpoints []*Endpoint

// History returns the last hour of the endpoint with the given key, oldest point first. The history
// starts when the queue is opened.
func (list Endpoints) History(key string) []status.Point {
	for _, e := range list {
		if e.cfg.Key() == key {
			return e.history.Points()
		}
	}
	return nil
}

// Opened reports whether all queues are open, so that appended records survive a crash.
func (list Endpoints) Opened() bool {
	return !slices.ContainsFunc(list, func(e *Endpoint) bool { return !e.IsOpen() })
}

// Health returns the error of the first unhealthy endpoint, or nil, and the start of that state.
// since is zero for an empty list.
func (list Endpoints) Health() (since time.Time, err error) {
	for _, e := range list {
		reason, at := e.Trouble()
		if reason != "" {
			return at, fmt.Errorf("endpoint %s: %s", e.cfg.Key(), reason)
		}
		if at.After(since) {
			since = at
		}
	}
	return since, nil
}
