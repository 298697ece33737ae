package tap

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/selector"
)

func TestSelectorAndOutcomeFollowTheText(t *testing.T) {
	f := func(text, query string, matches bool, outcome string) {
		t.Helper()
		s, _ := selector.Parse(query)
		if matchesText(s, text) != matches || findOutcome(text) != outcome {
			t.Errorf("%s: matches %t, %s", text, matchesText(s, text), findOutcome(text))
		}
	}
	f(`{job="a"} => {job="b"}`, "job=a", true, Passed)
	f(`{job="a"} => {job="b"}`, "job=b", true, Passed)
	f(`{job="a", x="}\""} => dropped`, "job=a", true, Dropped)
	f(`2026-01-02T03:04:05Z {job="a"} level="error" => dropped`, "level=error", false, Passed)
	f("{job=\"a\"} text\n  1.2 stage.drop: dropped (drop_stage): value", "job!=a", false, Dropped)
	f(`dropped: span: name="GET /", attributes={}, resource={service.name="cart"}`, `service.name=cart name="GET /"`, true, Dropped)
}

func hasNames(component string) bool { return component == "series" }

func TestSubscriptionEndsWithoutPolls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var feed live.Feed
		var denied error
		h, r := NewHub("a", func(string) (*live.Feed, error) { return &feed, denied }, hasNames), Request{Selector: "job=a", Sample: 1}
		_, _ = h.Poll(r)
		for range 20 {
			time.Sleep(PollInterval)
			feed.Publish(func() string { return `{job="a"}` })
			feed.Publish(func() string { return `{job="b"}` })
			if items, err := h.Poll(r); len(items) != 1 || items[0].Labels["job"] != "a" {
				t.Fatalf("got %v, %v", items, err)
			}
		}
		denied = errors.New("off")
		if _, err := h.Poll(r); err != denied {
			t.Errorf("the error is %v", err)
		}
		time.Sleep(idleTimeout + time.Second)
		if feed.Watched() {
			t.Error("the feed is still watched")
		}
	})
}

func TestMetricNameNeedsAComponentWithSeries(t *testing.T) {
	f := func(component, text string, isValid bool) {
		t.Helper()
		if _, err := (Request{Component: component, Selector: text}).parseSelector(hasNames(component)); (err == nil) != isValid {
			t.Errorf("%s %s: %v", component, text, err)
		}
	}
	f("series", `up{job="a"}`, true)
	f("series", "up", true)
	f("lines", "job=a", true)
	f("lines", "error", false)
}

func TestRequestsGoOnlyToTapsOfOTLP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var feed live.Feed
		h := NewHub("a", func(string) (*live.Feed, error) { return &feed, nil }, hasNames)
		lines, requests := Request{Sample: 1}, Request{Sample: 1, IsWhole: true}
		_, _ = h.Poll(lines)
		_, _ = h.Poll(requests)

		feed.Publish(func() string { return "line" })
		feed.PublishRequest(func() string { return `{"url":"http://me:hunter2@a/"}` })
		feed.PublishRequest(func() string { return strings.Repeat("x", 4<<20) })

		if items, _ := h.Poll(lines); len(items) != 1 || items[0].Text != "line" {
			t.Errorf("got %v", items)
		}
		items, _ := h.Poll(requests)
		if len(items) != 2 || items[0].Text != `{"url":"http://me:(redacted)@a/"}` || items[1].Outcome != Notice {
			t.Errorf("got %.100v", items)
		}
	})
}

func TestANoticeCountsTheSkippedItems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var feed live.Feed
		hub := NewHub("a", func(string) (*live.Feed, error) { return &feed, nil }, hasNames)
		request := Request{Sample: 1}
		_, _ = hub.Poll(request)

		const published = 20_000 // more than a watcher's buffer holds
		for range published {
			feed.Publish(func() string { return `{job="a"}` })
		}

		items, err := hub.Poll(request)
		if err != nil {
			t.Fatal(err)
		}

		shown := len(items) - 1
		if notice := items[shown]; notice.Outcome != Notice || notice.Skipped != published-shown {
			t.Errorf("%d items are followed by %+v", shown, notice)
		}
	})
}
