package condition

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// EventPeriod is how long a past fault is listed. It holds two scrapes at the default interval, so
	// that an alert sees the fault.
	EventPeriod = 2 * time.Minute

	// maxPerCode bounds the conditions with one code, because their endpoints may come from the input.
	maxPerCode = 100
)

// A Set has the current conditions of a component, one for each code and endpoint. It is safe for
// concurrent use. The zero value is empty, and a nil Set stores nothing.
type Set struct {
	mu     sync.Mutex
	byCode map[Code]map[string]entry // by endpoint
}

type entry struct {
	Condition
	until time.Time // zero: until it is cleared
}

// Raise reports a fault that lasts until Clear is called. A repeated call keeps the first start.
func (s *Set) Raise(c Condition) { s.add(entry{Condition: c}) }

// Record reports a fault that has no end, such as a loss. It is listed for EventPeriod.
func (s *Set) Record(c Condition) { s.add(entry{c, time.Now().Add(EventPeriod)}) }

func (s *Set) add(e entry) {
	if s == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.expireLocked()
	if s.byCode == nil {
		s.byCode = map[Code]map[string]entry{}
	}
	if s.byCode[e.Code] == nil {
		s.byCode[e.Code] = map[string]entry{}
	}

	entries := s.byCode[e.Code]
	previous, isKnown := entries[e.Endpoint]
	if isKnown || len(entries) < maxPerCode {
		e.Since = cmp.Or(previous.Since, e.Since, time.Now().Round(0))
		entries[e.Endpoint] = e
	}
}

// Clear ends the condition with the code and the endpoint, if there is one.
func (s *Set) Clear(code Code, endpoint string) {
	if s == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byCode[code], endpoint)
}

// Replace makes list the only conditions with the code. Those that remain keep their start.
func (s *Set) Replace(code Code, list []Condition) {
	if s == nil {
		return
	}

	list = list[:min(len(list), maxPerCode)]
	s.mu.Lock()
	maps.DeleteFunc(s.byCode[code], func(endpoint string, _ entry) bool {
		return !slices.ContainsFunc(list, func(c Condition) bool { return c.Endpoint == endpoint })
	})
	s.mu.Unlock()

	for _, c := range list {
		c.Code = code
		s.Raise(c)
	}
}

// List returns the conditions, sorted by code and endpoint.
func (s *Set) List() (list []Condition) {
	if s == nil {
		return nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	s.expireLocked()
	for _, entries := range s.byCode {
		for _, e := range entries {
			list = append(list, e.Condition)
		}
	}

	slices.SortFunc(list, func(a, b Condition) int {
		return cmp.Or(cmp.Compare(a.Code, b.Code), cmp.Compare(a.Endpoint, b.Endpoint))
	})
	return list
}

// expireLocked removes the faults that were recorded over EventPeriod ago. The caller must hold mu.
func (s *Set) expireLocked() {
	now := time.Now()
	for _, entries := range s.byCode {
		maps.DeleteFunc(entries, func(_ string, e entry) bool { return !e.until.IsZero() && !now.Before(e.until) })
	}
}
