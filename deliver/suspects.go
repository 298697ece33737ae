package deliver

import (
	"maps"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
)

// A standing determines the request in which a piece is sent.
type standing uint8

const (
	trusted   standing = iota // its series has no known fault
	due                       // its series was rejected, and is searched if it is rejected again
	deferred                  // the same, but it is dropped without a search
	withheld                  // its series is invalid and was sent recently; it is dropped without a request
	probed                    // the receiver has it already, as a probe
	overtaken                 // a later piece of its series was such a probe
	numStandings
)

// A finding determines when a suspect is searched again.
type finding uint8

const (
	foundUnexamined finding = iota // the search has ended while it still found valid series
	foundRejected                  // alone, or with all that were examined
	foundInvalid                   // alone, for its labels or a limit
)

const (
	// A series that recovers while other suspects do not loses its samples until its next search. Shorter
	// backoffs would repeat the search with each scrape.
	minSuspectBackoff = 15 * time.Second
	maxSuspectBackoff = 30 * time.Second

	// invalidBackoff is for series that are proven invalid. These rarely recover one by one.
	invalidBackoff = 5 * time.Minute

	// invalidInterval limits the requests for these series where scrapes are frequent.
	invalidInterval = 10 * time.Second

	// suspectTTL exceeds usual scrape intervals, so only series that have ended expire.
	suspectTTL = 5 * time.Minute

	// maxSuspects take about 30 MiB. Further series are found again in each request.
	maxSuspects = 500_000
)

// A suspectSet holds the series that a search has given up. They get requests of their own, so they
// delay no others, and recover with their first sample after the cause has ended for all of them. It is
// safe for concurrent use.
type suspectSet struct {
	mu      sync.Mutex
	series  map[uint64]suspect
	probes  map[uint64]acceptedProbe // by series
	sweptAt time.Time
	code    string // of the latest rejection
}

type suspect struct {
	searchAt int64 // Unix ms
	sentAt   int64 // Unix ms; 0 unless it is invalid
	searches int
}

// An acceptedProbe is a piece that has overtaken the earlier ones of its series; see expiry.go.
type acceptedProbe struct {
	time   int64 // of the piece
	sentAt time.Time
}

// isEmpty reports whether all pieces are trusted. It also removes expired entries.
func (s *suspectSet) isEmpty(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	// A sweep visits all suspects, so it runs only once in the shortest TTL.
	if now.Sub(s.sweptAt) >= maxSuspectBackoff {
		s.sweptAt = now
		s.sweepLocked(now)
	}
	return len(s.series)+len(s.probes) == 0
}

func (s *suspectSet) sweepLocked(now time.Time) {
	ttl := suspectTTL
	if len(s.series) >= maxSuspects/2 {
		ttl = maxSuspectBackoff // the series churn
	}

	maps.DeleteFunc(s.series, func(_ uint64, x suspect) bool { return now.Sub(time.UnixMilli(x.searchAt)) > ttl })
	maps.DeleteFunc(s.probes, func(_ uint64, p acceptedProbe) bool { return now.Sub(p.sentAt) > suspectTTL })
	if len(s.series) == 0 {
		s.series = nil // a map does not shrink
	}
}

// classify returns the pieces with each standing. In a resent batch all suspects are due, because their
// only fault may be that the receiver had their earlier pieces.
func (s *suspectSet) classify(p []Piece, resent bool, now time.Time) (byStanding [numStandings][]Piece, code string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, q := range p {
		x, isSuspect := s.series[q.Series]
		probe, hasProbe := s.probes[q.Series]

		st := deferred
		switch {
		case hasProbe && q.Time < probe.time:
			st = overtaken
		case hasProbe && q.Time == probe.time:
			st = probed
			delete(s.probes, q.Series)
		case !isSuspect:
			st = trusted
		case resent || now.UnixMilli() >= x.searchAt:
			st = due
		case x.sentAt == 0 || x.sentAt == now.UnixMilli(): // all pieces of a series in one batch stay together
		case now.Sub(time.UnixMilli(x.sentAt)) < invalidInterval:
			st = withheld
		default:
			x.sentAt = now.UnixMilli()
			s.series[q.Series] = x
		}
		byStanding[st] = append(byStanding[st], q)
	}
	return byStanding, s.code
}

// add records that a search has given up the series of p. It returns a piece of each new suspect.
func (s *suspectSet) add(p []Piece, code string, judge func(series uint64) finding, now time.Time) (added []Piece) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if code != DoubledReason { // withheld pieces are lost
		s.code = code
	}
	if s.series == nil {
		s.series = map[uint64]suspect{}
	}

	oldest, _ := splitOldest(p)
	for _, q := range oldest {
		x, isKnown := s.series[q.Series]
		if !isKnown && len(s.series) >= maxSuspects {
			continue
		}
		if !isKnown {
			added = append(added, q)
		}

		next := suspect{searches: x.searches + 1}
		var delay time.Duration // a first fault or a doubled scrape says nothing about the next sample
		if f := judge(q.Series); f == foundInvalid {
			delay = invalidBackoff
			next.sentAt = now.UnixMilli()
		} else if f == foundRejected && isKnown && code != DoubledReason {
			delay = backoff.Delay(minSuspectBackoff, maxSuspectBackoff, x.searches-1)
		}

		next.searchAt = now.Add(delay).UnixMilli()
		s.series[q.Series] = next
	}
	return added
}

// remove makes series trusted again.
func (s *suspectSet) remove(series map[uint64]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for one := range series {
		delete(s.series, one)
	}
}

// addProbe records that the receiver has accepted q ahead of its turn.
func (s *suspectSet) addProbe(q Piece, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.probes == nil {
		s.probes = map[uint64]acceptedProbe{}
	}
	s.probes[q.Series] = acceptedProbe{time: q.Time, sentAt: now}
}

// IsRejected reports whether the latest search has given up a Piece.Series, and it has not recovered.
func (e *Endpoint) IsRejected(series uint64) bool {
	e.suspects.mu.Lock()
	defer e.suspects.mu.Unlock()

	_, isSuspect := e.suspects.series[series]
	return isSuspect
}
