// Package loki is a model of what Loki does with the lines that it is pushed, for tests of
// what sends them:
//
//	request ─► fault of a test ─► blocked? ─► readable? ─► each line allowed? ─► rate of the tenant
//	                                │            │               │                   │
//	                               260          400             400                 429
//	                                                    ─► each stream: order, doubles ─► Lines
//	                                                                    │
//	                                                    400, if it was the last stream
//
// Its rules are those that receivers are known by from outside: what a refusal costs is as
// important as the refusal. It is a model, written from descriptions, and shares no code
// with Loki but the types of the messages, which are published for senders.
//
// Invariant: a line is in Lines once, however often it came.
// Invariant: each line that came is in Lines, a double, or counted by Refused, unless its
// whole request was refused with another status than 400.
//
// It does not store anything for queries, and it has one ingester.
package loki

import (
	"net/http"
	"sync"
	"time"
)

// Config are the limits. The zero value of each is Loki's default.
type Config struct {
	MaxAge    time.Duration // 7 days: older lines are refused
	MaxAhead  time.Duration // 10 min: the same for lines of the future
	MaxBehind time.Duration // 1 h: how far a line may be behind the newest one of its stream
	MaxLine   int           // 256 KiB
	MaxLabels int           // 15
	MaxBody   int           // 100 MB compressed
	Streams   int           // 5000 of one tenant
	Rate      int           // 4 MB/s of one tenant
	Burst     int           // 6 MB: one request with more is never taken
}

// withDefaults returns c with each zero replaced.
func (c Config) withDefaults() Config {
	for _, d := range []struct {
		field *time.Duration
		value time.Duration
	}{{&c.MaxAge, 7 * 24 * time.Hour}, {&c.MaxAhead, 10 * time.Minute}, {&c.MaxBehind, time.Hour}} {
		if *d.field == 0 {
			*d.field = d.value
		}
	}
	for _, d := range []struct {
		field *int
		value int
	}{
		{&c.MaxLine, 256 << 10}, {&c.MaxLabels, 15}, {&c.MaxBody, 100 << 20},
		{&c.Streams, 5000}, {&c.Rate, 4 << 20}, {&c.Burst, 6 << 20},
	} {
		if *d.field == 0 {
			*d.field = d.value
		}
	}
	return c
}

// A Line is one that was stored.
type Line struct {
	Tenant string
	Labels string // as they were sent
	Time   time.Time
	Text   string
	Meta   map[string]string
	Came   time.Time
}

// A Loki is an http.Handler that takes what is pushed to any path. Any number of
// goroutines may use it.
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

// A tenant is what there is of one.
type tenant struct {
	streams    map[string]*stream
	tokens     float64 // bytes that it may send now
	refilledAt time.Time
}

// A stream is what is remembered of one.
type stream struct {
	newest time.Time
	seen   map[entryKey]bool
}

type entryKey struct {
	ns   int64
	text string
}

// New returns a Loki that has nothing yet.
func New(cfg Config) *Loki {
	return &Loki{
		cfg: cfg.withDefaults(), blocked: map[string]bool{}, tenants: map[string]*tenant{},
		rejected: map[string]int{}, responses: map[int]int{},
	}
}

// Fault makes f answer requests: with 0 they are taken as usual, with -1 the connection
// breaks. Nil is no fault.
func (l *Loki) Fault(f func(*http.Request) int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fault = f
}

// Crash makes the receiver fail with 500 at each request that has a stream of which f says so,
// and store nothing of it. Nil is no failure.
func (l *Loki) Crash(f func(tenant, labels string) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.crash = f
}

// Limit replaces the limits.
func (l *Loki) Limit(cfg Config) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cfg = cfg.withDefaults()
}

// Block refuses what a tenant sends, or takes it again.
func (l *Loki) Block(tenant string, blocked bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.blocked[tenant] = blocked
}

// Lines returns what was stored, in the order in which it came.
func (l *Loki) Lines() []Line {
	l.mu.Lock()
	defer l.mu.Unlock()
	return append([]Line(nil), l.lines...)
}

// Doubles returns how many lines came again after they were stored.
func (l *Loki) Doubles() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.duplicates
}

// Refused returns how many lines were refused for a reason, which is part of what the
// answer said.
func (l *Loki) Refused(reason string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rejected[reason]
}

// Answers returns how many requests were answered with a status.
func (l *Loki) Answers(status int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.responses[status]
}

// Requests returns how many requests came.
func (l *Loki) Requests() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.requests
}
