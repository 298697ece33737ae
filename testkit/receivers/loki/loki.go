// Package loki models how Loki handles push requests, for testing senders:
//
//	request ─► fault of a test ─► blocked? ─► readable? ─► each line allowed? ─► rate of the tenant
//	                                │            │               │                   │
//	                               260          400             400                 429
//	                                                    ─► each stream: order, duplicates ─► Lines
//	                                                                    │
//	                                                    400, if it was the last stream
//
// The model follows the observable behaviour of Loki, including which other lines are lost with a
// rejected one. It was written from descriptions and shares no code with Loki except the message
// types, which are published for senders.
//
// Invariant: a line appears in Lines once, however often it was sent.
//
// Invariant: each received line is in Lines or is counted as a duplicate or as rejected, unless its
// whole request was rejected with a status other than 400.
//
// The model does not support queries, and it has one ingester.
package loki

import (
	"cmp"
	"net/http"
	"sync"
	"time"
)

// Config holds the limits. A zero field selects Loki's default, which is given in its comment.
type Config struct {
	MaxAge    time.Duration // 7 days: older lines are rejected
	MaxAhead  time.Duration // 10 min: lines further in the future are rejected
	MaxBehind time.Duration // 1 h: how far a line may be behind the newest one of its stream
	MaxLine   int           // 256 KiB
	MaxLabels int           // 15
	MaxBody   int           // 100 MB compressed
	Streams   int           // 5000 per tenant
	Rate      int           // 4 MB/s per tenant
	Burst     int           // 6 MB: a larger request is never accepted
}

func (c Config) withDefaults() Config {
	c.MaxAge = cmp.Or(c.MaxAge, 7*24*time.Hour)
	c.MaxAhead = cmp.Or(c.MaxAhead, 10*time.Minute)
	c.MaxBehind = cmp.Or(c.MaxBehind, time.Hour)

	c.MaxLine = cmp.Or(c.MaxLine, 256<<10)
	c.MaxLabels = cmp.Or(c.MaxLabels, 15)
	c.MaxBody = cmp.Or(c.MaxBody, 100<<20)

	c.Streams = cmp.Or(c.Streams, 5000)
	c.Rate = cmp.Or(c.Rate, 4<<20)
	c.Burst = cmp.Or(c.Burst, 6<<20)
	return c
}

// A Line is a stored log line.
type Line struct {
	Tenant     string
	Labels     string // as they were sent
	Time       time.Time
	Text       string
	Meta       map[string]string
	ReceivedAt time.Time
}

// A Loki is an http.Handler that accepts push requests on any path. It is safe for concurrent use.
type Loki struct {
	cfg Config

	mu         sync.Mutex
	fault      func(*http.Request) int
	crash      func(tenant, labels string) bool
	blocked    map[string]bool
	tenants    map[string]*tenant
	lines      []Line
	duplicates int
	requests   int
	rejected   map[string]int
	responses  map[int]int
}

// A tenant holds the streams and the token bucket of one tenant.
type tenant struct {
	streams    map[string]*stream
	tokens     float64 // bytes that it may send now
	refilledAt time.Time
}

// A stream holds the state for detecting late and duplicate lines.
type stream struct {
	newest time.Time
	seen   map[entryKey]bool
}

type entryKey struct {
	ns   int64
	text string
}

// New returns an empty Loki.
func New(cfg Config) *Loki {
	return &Loki{
		cfg:       cfg.withDefaults(),
		blocked:   map[string]bool{},
		tenants:   map[string]*tenant{},
		rejected:  map[string]int{},
		responses: map[int]int{},
	}
}

// SetFault sets a function that chooses the response status. If f returns 0, the request is handled
// normally; if -1, the connection is aborted. A nil f clears the fault.
func (l *Loki) SetFault(f func(*http.Request) int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fault = f
}

// SetCrash makes every request with a stream that matches f fail with 500, without storing any line. A
// nil f clears the failure.
func (l *Loki) SetCrash(f func(tenant, labels string) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.crash = f
}

// SetLimits replaces the limits.
func (l *Loki) SetLimits(cfg Config) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cfg = cfg.withDefaults()
}

// Block blocks or unblocks ingestion for a tenant.
func (l *Loki) Block(tenant string, blocked bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.blocked[tenant] = blocked
}

// Lines returns the stored lines in order of arrival.
func (l *Loki) Lines() []Line {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]Line(nil), l.lines...)
}

// Duplicates returns the number of lines that were received again after they had been stored.
func (l *Loki) Duplicates() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.duplicates
}

// Rejected returns the number of lines rejected for a reason, such as TooOld.
func (l *Loki) Rejected(reason string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rejected[reason]
}

// Responses returns the number of responses with the given status.
func (l *Loki) Responses(status int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.responses[status]
}

// Requests returns the number of received requests.
func (l *Loki) Requests() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.requests
}
