package ui

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestEndpointStateIsDescribed(t *testing.T) {
	now := time.Date(2026, 11, 22, 14, 5, 10, 0, time.UTC)
	f := func(e status.Endpoint, tone, words string) {
		t.Helper()
		if gotTone, got := endpointState(e, now); gotTone != tone || got != words {
			t.Errorf("%s %q, want %s %q", gotTone, got, tone, words)
		}
	}
	f(status.Endpoint{}, "dim", "nothing to send yet")
	f(status.Endpoint{Sent: 1, Lag: time.Second}, "good", "delivering")
	f(status.Endpoint{Sent: 1, Lag: 40 * time.Second}, "busy", "behind by 40 s")
	f(status.Endpoint{Sent: 1, Apart: 7}, "busy", "delivering; the receiver rejects some series")
	f(status.Endpoint{Sent: 1, Apart: 7, Lag: 3 * time.Minute, Backlog: 9, Behind: time.Second},
		"busy", "delivering; the receiver rejects some series, and only those are behind by 3 min, in a side queue")
	f(status.Endpoint{Sent: 1, Apart: 7, Lag: 3 * time.Minute, Backlog: 9, Behind: time.Minute},
		"bad", "behind by 3 min, with rejected series in a side queue")
	f(status.Endpoint{Via: "b", Err: "EOF", FailingSince: now.Add(-time.Hour)}, "busy", "delivering through b; cannot reach the receiver directly: EOF")
	f(status.Endpoint{WaitsFor: "b", Lag: time.Hour}, "busy", "waits for b, whose older samples must arrive first")
	f(status.Endpoint{WaitsFor: "b", Lag: time.Hour, Err: "EOF"}, "busy", "waits for b, whose older samples must arrive first; last error: EOF")
	f(status.Endpoint{Sent: 1, Lag: 3 * time.Minute}, "bad", "behind by 3 min")
	f(status.Endpoint{Err: "HTTP 503", Lag: time.Second}, "busy", "trying again: HTTP 503")
	f(status.Endpoint{Err: "HTTP 503", Lag: 3 * time.Minute, FailingSince: now.Add(-3 * time.Minute)},
		"bad", "behind by 3 min since 14:02:10 UTC: HTTP 503")
	f(status.Endpoint{Err: "HTTP 400", Refused: true, FailingSince: now.Add(-3 * time.Minute)},
		"bad", "Receiver rejects samples since 14:02:10 UTC; they are discarded: HTTP 400")
}

func TestFailingEndpointsAreListedFirst(t *testing.T) {
	var f report.Fleet
	for i := range 100 {
		e := status.Endpoint{Name: "e", Sent: 1}
		if i == 70 {
			e.Err, e.Lag = "no", time.Hour
		}
		f.Nodes = append(f.Nodes, report.Node{Name: fmt.Sprintf("n%02d", i), Queues: []status.Endpoint{e}})
	}
	page := listEndpoints(newPageURL(httptest.NewRequest("GET", "/remote-write?node=n03", nil)), f, nil, anyEndpoint)
	if len(page.Rows) != endpointRows || page.More != 100-endpointRows || page.Rows[0].Node != "n70" || page.Rows[1].Node != "n00" {
		t.Errorf("%d rows, %d more, the first of %s", len(page.Rows), page.More, page.Rows[0].Node)
	}
	if len(page.Endpoints) != 1 || page.Node != "n03" {
		t.Errorf("%d endpoints of %s", len(page.Endpoints), page.Node)
	}
	page = listEndpoints(newPageURL(httptest.NewRequest("GET", page.All, nil)), f, nil, anyEndpoint)
	if len(page.Rows) != 100 || page.More != 0 {
		t.Errorf("%d of all rows", len(page.Rows))
	}
}

func anyEndpoint(status.Endpoint) bool { return true }

func TestRecentRateIgnoresOldPoints(t *testing.T) {
	points := []status.Point{{Sent: 1e9}}
	for i := range 12 { // a target that is scraped once a minute
		points = append(points, status.Point{Sent: int64(600 * (1 - min(1, i%4)))})
	}
	if got := recentRate(points); got != 10 {
		t.Errorf("%g a second", got)
	}
	if recentRate(nil) != 0 {
		t.Error("the rate without points is not 0")
	}
}

func TestSamplesOfRejectedSeriesAreExplained(t *testing.T) {
	f := func(e status.Endpoint, want string) {
		t.Helper()
		if got := (endpointView{endpointRow: endpointRow{Endpoint: e}}).ApartWords(); !strings.HasPrefix(got, want) {
			t.Errorf("%q; want it to begin with %q", got, want)
		}
	}
	f(status.Endpoint{Apart: 1}, "1 sample of rejected series waits; divvy retries")
	f(status.Endpoint{Apart: 1200}, "1,200 samples of rejected series wait; divvy retries them every minute")
	f(status.Endpoint{Apart: 2, Unit: "profiles"}, "2 profiles of rejected series wait;")
}
