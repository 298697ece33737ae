package queries

import (
	"testing"
	"time"
)

func TestVerdictsCoverTimingAndMissingDashboards(t *testing.T) {
	f := func(effect Effect, text string, want Verdict) {
		t.Helper()
		if got := newSet(t, text).Check(effect); got.Verdict != want {
			t.Errorf("%s: got %+v, want %s", text, got, want)
		}
	}
	ofG := narrowTo(nil, newMetric("g"))

	slower := RaiseInterval(Matching(ofG), time.Minute)
	const withSource = "expr: rate(g[$__rate_interval])\n---\ndatasources: "
	f(slower, "expr: g + rate(g[4m])", Safe)
	f(slower, "expr: rate(g[1m])", Breaks)
	f(slower, withSource+"[{type: prometheus}]", Breaks)
	f(slower, withSource+"[{type: prometheus, jsonData: {timeInterval: 1m}}, {type: loki}]", Safe)
	f(RaiseInterval(Matching(ofG), 10*time.Minute), "expr: g", Breaks)

	maximum := Aggregate(Aggregation{Match: ofG, Without: []string{"pod"}, Function: "max"})
	f(maximum, "expr: time() - max(g) > 60", Unknown)
	f(maximum, "expr: max(g) > 0 and on() time() - other > 60", Unknown)
	f(maximum, "expr: max(g) > 0 and on() hour() > 8", Safe)

	drop := Drop(Matching(ofG))
	f(drop, "expr: up\n---\n{kind: GrafanaDashboard, spec: {url: x}}", Unknown)
	f(drop, "expr: up\n---\n{kind: ConfigMap, binaryData: {x: UEsDBA==}}", Unknown)
}

func TestRangeMustSuitIntervalAndScrapes(t *testing.T) {
	f := func(call, options string, want Verdict, scrapeSeconds ...time.Duration) {
		t.Helper()
		a := Aggregation{Rule: newRule(t, "a_total", ""), Interval: 30 * time.Second}
		for _, seconds := range scrapeSeconds {
			a.ScrapeIntervals = append(a.ScrapeIntervals, seconds*time.Second)
		}

		set := newSet(t, `{targets: [{expr: "sum(`+call+`)"}], `+options+`}`)
		if got := set.Check(Aggregate(a)); got.Verdict != want {
			t.Errorf("%s, %s, %v: got %s, want %s", call, options, a.ScrapeIntervals, summarise(got), want)
		}
	}
	f("irate(a_total[1m])", "", Safe, 30)
	f("irate(a_total[5m])", "", Breaks, 15, 30)
	f("irate(a_total[5m])", "", Breaks, 0, 30)
	f("rate(a_total[45s])", "", Breaks, 30)
	f("rate(a_total[5m])", "", Breaks, 60)
	f("rate(a_total[1h])", "", Safe, 60)
	f("rate(a_total[1d])", "", Unknown, 600)
	f("rate(a_total[5m-4m])", "", Unknown, 15)

	f("rate(a_total[$__interval])", "interval: 1s", Safe, 30)
	f("rate(a_total[$__interval])", "interval: 1s", Breaks, 15)
	f("rate(a_total[$__rate_interval])", "", Unknown, 15)
	f("rate(a_total[$__rate_interval])", "interval: 2m", Safe, 15)
	f("rate(a_total[$__rate_interval])", "datasources: [{type: prometheus}]", Breaks, 15)
}
