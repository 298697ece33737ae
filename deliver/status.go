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

	// Removed has the sums of the endpoints that the writer no longer has. It is set only in the
	// Status of the first endpoint.
	Removed status.SignalCounts
}

// Status returns the state of the endpoint.
func (e *Endpoint) Status(t Totals, now time.Time) Status {
	stats := e.Stats()
	s := Status{
		Name:      e.cfg.Key(),
		URL:       e.cfg.Redacted(),
		Unit:      e.cfg.Items,
		Backlog:   stats.Items,
		Bytes:     stats.Bytes,
		Sent:      t.Sent,
		SentBytes: t.SentBytes,
		Dropped:   map[string]int64{},
		Retried:   e.client.load.retried.Load(),
		DiskFault: stats.DiskFault,
		Rejected:  e.client.load.rejected.Load(),
	}

	maps.Copy(s.Dropped, t.Dropped)
	s.Dropped[FullReason] += stats.DroppedItems
	maps.DeleteFunc(s.Dropped, func(_ string, n int64) bool { return n == 0 })

	if stats.OldestTime != 0 {
		s.Oldest = time.UnixMilli(stats.OldestTime)
		s.Lag = max(0, now.Sub(s.Oldest))
	}
	if stats.Records > 0 {
		s.Waited = e.measureWait(stats.OldestTime, now)
	}

	if stats.Degraded != nil {
		s.Err = stats.Degraded.Error()
	}
	e.health.addErrors(&s, now)
	return s
}

// measureWait returns how long the first record of the queue has been due. If its write time is unknown,
// it uses oldest, the timestamp of its items in Unix ms. The result is positive, because 0 means unknown.
func (e *Endpoint) measureWait(oldest int64, now time.Time) time.Duration {
	head := e.Head()
	switch {
	case e.cfg.Came == nil, head.Equal(time.UnixMilli(1)):
		head = time.UnixMilli(cmp.Or(oldest, now.UnixMilli()))
	case head.IsZero(): // the record has just been delivered
		head = now
	}
	return max(time.Millisecond, now.Sub(head)-time.Duration(e.backlog.longestWait.Load()))
}

// isNewerThan reports whether s has no undelivered item from t or before.
func (s Status) isNewerThan(t time.Time) bool { return s.Oldest.IsZero() || t.Before(s.Oldest) }

// Plus merges the states of two endpoints that users see as one, under the name of s.
func (s Status) Plus(o Status) Status {
	s.Backlog += o.Backlog
	s.Bytes += o.Bytes
	s.Apart += o.Apart
	s.Sent += o.Sent
	s.SentBytes += o.SentBytes
	s.Retried += o.Retried
	s.Rejected += o.Rejected
	s.HandedOver += o.HandedOver

	s.NextAttempt = cmp.Or(s.NextAttempt, o.NextAttempt)
	s.Behind = max(s.Behind, o.Behind)
	s.Waited = max(s.Waited, o.Waited)
	s.WaitsFor = cmp.Or(s.WaitsFor, o.WaitsFor)
	s.Via = cmp.Or(s.Via, o.Via)
	s.DiskFault = cmp.Or(s.DiskFault, o.DiskFault)
	s.FailingTenants = s.FailingTenants.Plus(o.FailingTenants)

	for _, c := range o.Rejections {
		s.Rejections = s.Rejections.With(c, rejectionPause)
	}
	for _, b := range o.Held {
		s.Held = status.AddBacklog(s.Held, b)
	}
	for _, b := range o.Lost {
		s.Lost = status.AddBacklog(s.Lost, b)
	}
	for _, b := range o.Stranded {
		s.Stranded = status.AddBacklog(s.Stranded, b)
	}

	// The map is copied, because the caller's Status shares it.
	dropped := map[string]int64{}
	maps.Copy(dropped, s.Dropped)
	s.Dropped = dropped
	for reason, n := range o.Dropped {
		s.Dropped[reason] += n
	}

	if !o.Oldest.IsZero() && s.isNewerThan(o.Oldest) {
		s.Lag = o.Lag
		s.Oldest = o.Oldest
	}
	if s.Err == "" {
		s.Err = o.Err
		s.FailingSince = o.FailingSince
		s.Refused = o.Refused
		s.LastError = cmp.Or(o.LastError, s.LastError)
		s.Failure = cmp.Or(o.Failure, s.Failure)
	}
	return s
}

// Remember adds s to the endpoint's history. It must be called every status.PointEvery.
func (e *Endpoint) Remember(s Status, now time.Time) {
	p := status.Point{
		At:        now.Round(0),
		Lag:       s.Lag,
		Backlog:   s.Backlog,
		Bytes:     s.Bytes,
		Sent:      s.Sent,
		SentBytes: s.SentBytes,
		Failed:    s.Retried + s.Rejected,
	}
	for _, n := range s.Dropped {
		p.Dropped += n
	}

	e.history.Add(p)
}

// Health returns the reason why the endpoint is unhealthy, or nil, and the start of that state.
func (e *Endpoint) Health() (since time.Time, err error) {
	return e.health.findProblem(&e.cfg, e.Stats(), time.Now())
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
		at, err := e.Health()
		if err != nil {
			return at, fmt.Errorf("endpoint %s: %w", e.cfg.Key(), err)
		}
		if at.After(since) {
			since = at
		}
	}
	return since, nil
}
