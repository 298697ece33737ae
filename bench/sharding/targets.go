package main

import (
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

const (
	targetParameter = "target" // query parameter with the address of the pod
	seriesPerTarget = 10
	windowIntervals = 2
)

// A scrapeRecorder serves the pages of all targets and records the time of each scrape.
type scrapeRecorder struct {
	mu      sync.Mutex
	scrapes map[string][]testbed.Scrape // by target
}

func newScrapeRecorder() *scrapeRecorder {
	return &scrapeRecorder{scrapes: map[string][]testbed.Scrape{}}
}

func (s *scrapeRecorder) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	target := r.FormValue(targetParameter)
	if target == "" {
		http.NotFound(w, r)
		return
	}
	count := s.recordScrape(target, time.Now())
	// All targets have one address. With keep-alive, divvy would share a few connections among
	// them while vmagent keeps one for each, which would distort the comparison of memory.
	w.Header().Set("Connection", "close")
	w.Header().Set("Content-Type", "text/plain; version=0.0.4")
	fmt.Fprintln(w, "# TYPE http_requests_total counter")
	for n := range seriesPerTarget {
		fmt.Fprintf(w, "http_requests_total{handler=\"/api/v1/items/%d\",code=\"200\"} %d\n", n, count*(n+1))
	}
}

// recordScrape returns the number of scrapes of the target, including this one.
func (s *scrapeRecorder) recordScrape(target string, at time.Time) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.scrapes[target] = append(s.scrapes[target], testbed.Scrape{Time: at})
	return len(s.scrapes[target])
}

// countTargets returns the number of targets that were scraped at least once.
func (s *scrapeRecorder) countTargets() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.scrapes)
}

// countErrors returns the missed and the surplus scrapes of the slots in the window that begins at
// start. A late scrape still counts for its slot, so the result is final only three quarters of an
// interval after the window. Targets that were never scraped miss all their slots.
func (s *scrapeRecorder) countErrors(targets int, start time.Time, interval time.Duration) (missed, doubled int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	end := start.Add(windowIntervals * interval)
	var slots testbed.Slots
	for _, scrapes := range s.scrapes {
		slots.AddTarget(scrapes, interval, end.Add(interval))
	}
	for _, slip := range slots.Violations {
		switch {
		case slip.Slot.Before(start) || !slip.Slot.Before(end):
		case slip.Scrapes == 0:
			missed++
		default:
			doubled += slip.Scrapes - 1
		}
	}
	return missed + windowIntervals*(targets-len(s.scrapes)), doubled
}

// discardWrite accepts a remote write request.
func discardWrite(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	w.WriteHeader(http.StatusNoContent)
}
