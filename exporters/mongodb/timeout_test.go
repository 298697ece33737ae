//go:build mongodb

package mongodb

import (
	"net/http"
	"testing"
	"time"
)

func TestShortScrapeTimeoutLeavesTimeForQueries(t *testing.T) {
	for header, want := range map[string]time.Duration{"": 9 * time.Second, "5": 4 * time.Second, "1": time.Second / 2} {
		r := &http.Request{Header: http.Header{"X-Prometheus-Scrape-Timeout-Seconds": {header}}}
		if got := readTimeout(r); got != want {
			t.Errorf("header %q: got %s; want %s", header, got, want)
		}
	}
}
