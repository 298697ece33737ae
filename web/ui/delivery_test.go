package ui

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet"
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
	f(status.Endpoint{Sent: 1, TenantErr: "too many"}, "bad", "too many")
	f(status.Endpoint{Sent: 1, Apart: 7}, "busy", "delivering; some series fail")
	f(status.Endpoint{Sent: 1, Apart: 7, Lag: 3 * time.Minute, Backlog: 9, Behind: time.Second},
		"busy", "delivering; some series fail, and only those are behind by 3 min, in a side queue")
	f(status.Endpoint{Sent: 1, Apart: 7, Lag: 3 * time.Minute, Backlog: 9, Behind: time.Minute},
		"bad", "behind by 3 min, with failing series in a side queue")
	f(status.Endpoint{Via: "b", Err: "EOF", FailingSince: now.Add(-time.Hour)}, "busy", "sending through b; its own requests fail: EOF")
	f(status.Endpoint{WaitsFor: "b", Lag: time.Hour}, "busy", "waits for b, whose older samples must arrive first")
	f(status.Endpoint{WaitsFor: "b", Lag: time.Hour, Err: "EOF"}, "busy", "waits for b, whose older samples must arrive first; last error: EOF")
	f(status.Endpoint{Sent: 1, Lag: 3 * time.Minute}, "bad", "behind by 3 min")
	f(status.Endpoint{Err: "HTTP 503", Lag: time.Second}, "busy", "trying again: HTTP 503")
	f(status.Endpoint{Err: "HTTP 503", Lag: 3 * time.Minute, FailingSince: now.Add(-3 * time.Minute)},
		"bad", "behind by 3 min since 14:02:10 UTC: HTTP 503")
	f(status.Endpoint{Err: "HTTP 400", Refused: true, FailingSince: now.Add(-3 * time.Minute)},
		"bad", "Receiver rejects samples since 14:02:10 UTC; they are lost: HTTP 400")
}

func getDeliveryPage(url string, f fleet.Status) deliveryPage {
	return newDeliveryPage(newPageURL(httptest.NewRequest("GET", url, nil)), f)
}

func TestFailingNodesAreListedFirst(t *testing.T) {
	f := fleet.Status{Asked: "n00"}
	for i := range 100 {
		e := status.Endpoint{Name: "e", Sent: 1, Dropped: map[string]int64{"http_400": 2, "none": 0}}
		if i == 70 {
			e.Err, e.Lag = "no", time.Hour
		}
		f.Nodes = append(f.Nodes, fleet.Node{Name: fmt.Sprintf("n%02d", i), Queues: []status.Endpoint{e}})
	}

	page := getDeliveryPage("/delivery", f)
	e := page.Endpoints[0]
	if len(e.Rows) != endpointRows || e.More != 100-endpointRows || e.Rows[0].Node != "n70" || e.Rows[1].Node != "n00" {
		t.Errorf("%d rows, %d more, the first of %s", len(e.Rows), e.More, e.Rows[0].Node)
	}
	if e.Sent != 100 || e.Lost != 200 || len(e.Losses) != 1 || e.On() != "n70" || e.Selected.Node != "n70" {
		t.Errorf("%d sent, lost %v, failing on %s, plots of %s", e.Sent, e.Losses, e.On(), e.Selected.Node)
	}

	e = getDeliveryPage(page.All+"&node=n03", f).Endpoints[0]
	if len(e.Rows) != 100 || e.More != 0 || e.Selected.Node != "n03" {
		t.Errorf("%d of all rows, plots of %s", len(e.Rows), e.Selected.Node)
	}
}

func TestEndpointsOfAllSignalsAreListedByUrgency(t *testing.T) {
	fleet := fleet.Status{Nodes: []fleet.Node{{Queues: []status.Endpoint{
		{Component: "metrics", Name: "a", Sent: 1},
		{Component: "metrics", Name: "b"},
		{Component: "spans", Err: "HTTP 503", Lag: time.Hour},
		{Component: "logs", Unit: status.Lines, Err: "HTTP 400", Refused: true},
	}}}}
	f := func(url, want string) {
		t.Helper()
		got := ""
		for _, e := range getDeliveryPage(url, fleet).Endpoints {
			got += fmt.Sprintf("%s %s %t; ", e.Worst.Component, e.Worst.State(), e.NeedsName)
		}
		if got != want {
			t.Errorf("%s: got %q; want %q", url, got, want)
		}
	}
	f("/delivery", "logs failing false; spans failing false; metrics delivering true; metrics idle true; ")
	f("/delivery?component=spans", "spans failing false; ")
}

func TestEndpointShowsItsLossWhileThatIsAProblem(t *testing.T) {
	f := func(lost int64, p fleet.Problem, want string) {
		t.Helper()
		e := status.Endpoint{Component: "a", Sent: 1, Dropped: map[string]int64{"http_400": lost}}
		if got := newEndpointRow("n", e, noon).withLosses([]fleet.Problem{p}).State(); got != want {
			t.Errorf("%d lost, %+v: %s; want %s", lost, p, got, want)
		}
	}
	f(2, fleet.Problem{Component: "a", IsLoss: true}, "recent loss")
	f(0, fleet.Problem{Component: "a", IsLoss: true}, "delivering")
	f(2, fleet.Problem{Component: "b", IsLoss: true}, "delivering")
	f(2, fleet.Problem{Component: "a"}, "delivering")
}

func TestOnlyPlotsThatShowTroubleAreAdded(t *testing.T) {
	f := func(p status.Point, want int) {
		t.Helper()
		if main, _ := endpointPlots(endpointRow{}, []status.Point{p}); len(main) != want {
			t.Errorf("%+v: %d plots; want %d", p, len(main), want)
		}
	}
	f(status.Point{Sent: 5, Lag: time.Second}, 1)
	f(status.Point{Lag: time.Minute}, 2)
	f(status.Point{Lag: time.Minute, Dropped: 1}, 3)
}

func TestRecentRateIgnoresOldPoints(t *testing.T) {
	points := []status.Point{{Sent: 1e9}}
	for i := range 12 { // a target that is scraped once a minute
		points = append(points, status.Point{Sent: int64(600 * (1 - min(1, i%4)))})
	}
	f := func(points []status.Point, window time.Duration, want float64, wantSpan time.Duration) {
		t.Helper()
		if got, span := recentRate(points, window); got != want || span != wantSpan {
			t.Errorf("%g a second over %s; want %g over %s", got, span, want, wantSpan)
		}
	}
	f(points, 3*time.Minute, 10, 3*time.Minute)
	f(points, 2*time.Minute, 10, 2*time.Minute)
	f(points[1:3], time.Minute, 20, 30*time.Second)
	f(nil, time.Minute, 0, 0)
}

func TestDeliveryExplainsWhySumsFall(t *testing.T) {
	u, state := loadFixture(t, "broken")
	state.Status.Nodes[1].Started = state.Status.At.Add(-time.Second)
	want := "the sums fall when one restarts or leaves. The latest to start was " + state.Status.Nodes[1].Name + ", "
	if _, main := getMain(t, u, "/delivery"); !strings.Contains(main, want) {
		t.Errorf("the page lacks %q:\n%s", want, main)
	}
}

func TestSamplesOfFailingSeriesAreExplained(t *testing.T) {
	f := func(e status.Endpoint, want string) {
		t.Helper()
		if got := (endpointView{Endpoint: e}).ApartWords(); !strings.HasPrefix(got, want) {
			t.Errorf("%q; want it to begin with %q", got, want)
		}
	}
	f(status.Endpoint{Apart: 1}, "1 sample of failing or throttled series waits on disk")
	f(status.Endpoint{Apart: 1200}, "1,200 samples of failing or throttled series wait on disk for a retry")
	f(status.Endpoint{Apart: 2, Unit: "profiles"}, "2 profiles of failing or throttled series wait on")
	f(status.Endpoint{Apart: 2, Unit: status.Lines}, "2 lines of failing or throttled streams wait on")
}

func TestFailingItemsCountAsWaiting(t *testing.T) {
	f := func(refused bool) {
		t.Helper()
		n := fleet.Node{Queues: []status.Endpoint{{Backlog: 5, Apart: 160, Refused: refused}}}
		e := getDeliveryPage("/delivery", fleet.Status{Nodes: []fleet.Node{n, n}}).Endpoints[0]

		text := e.Selected.ApartWords()
		if e.Waiting != 330 || strings.Contains(text, "delivered meanwhile") == refused {
			t.Errorf("refused %t: %d waiting; %s", refused, e.Waiting, text)
		}
	}
	f(false)
	f(true)
}
