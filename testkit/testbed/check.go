package testbed

import (
	"slices"
	"time"
)

// A Verdict compares the scrapes that a fleet served with the scrapes that a receiver got.
type Verdict struct {
	Answered int64    `json:"answered"` // scrapes served in the period
	Arrived  int64    `json:"arrived"`  // served scrapes that reached the receiver
	Lost     []Scrape `json:"lost"`     // the others, oldest first
}

// Check reports which of the scrapes that f served before the given time have arrived at r. Recent
// scrapes may still be in flight, so choose a time that allows for them. Check covers the history
// of f, which holds tens of thousands of scrapes per target.
func Check(f *Fleet, r *Receiver, before time.Time) Verdict {
	v := Verdict{Lost: []Scrape{}}
	for n := range f.targets {
		served := f.Scrapes(n)

		r.mu.Lock()
		for _, s := range served {
			if !s.Time.Before(before) {
				continue
			}
			v.Answered++
			if r.ledger.arrivalCount(s.Target, s.Seq) > 0 {
				v.Arrived++
			} else {
				v.Lost = append(v.Lost, s)
			}
		}
		r.mu.Unlock()
	}

	slices.SortFunc(v.Lost, func(a, b Scrape) int { return a.Time.Compare(b.Time) })
	return v
}
