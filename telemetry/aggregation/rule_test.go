package aggregation

import (
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

func TestRuleWithoutFunctionTakesNoQuantile(t *testing.T) {
	series := labels.FromStrings("__name__", "batch_item_count", "quantile", "0.5")
	if (Rule{Without: []string{"pod"}}).Takes(series, false) {
		t.Errorf("the rule takes %s", series)
	}
}

func TestRuleTakesSeriesThatFitItsFunction(t *testing.T) {
	const (
		float  = false
		native = true
	)
	f := func(match string, function Function, name string, isNative, want bool) {
		t.Helper()
		matchers, err := selector.Parse(match)
		if err != nil {
			t.Fatal(err)
		}

		rule := Rule{Match: matchers, Without: []string{"pod"}, Function: function}
		series := labels.FromStrings("__name__", name, "job", "shop", "pod", "a")
		if got := rule.Takes(series, isNative); got != want {
			t.Errorf("%s with function %q takes %s: %t; want %t", match, function, name, got, want)
		}
	}

	f(`{job="shop"}`, ByName, "requests_total", float, true)
	f(`{job="shop"}`, ByName, "duration_seconds_bucket", float, true)
	f(`{job="shop"}`, ByName, "duration_seconds", native, true)
	f(`{job="shop"}`, ByName, "queue_length", float, false)
	f(`{job="other"}`, ByName, "requests_total", float, false)
	f(`queue_length`, Max, "queue_length", float, true)
	f(`queue_length`, Max, "queue_length", native, false)
	f(`requests`, Counter, "requests", float, true)
	f(`{job="shop"}`, Sum, "up", float, false)
	f(`{job="shop"}`, Sum, "scrape_duration_seconds", float, false)
}

func TestSelectorOfOnlyScrapeReportsIsRecognised(t *testing.T) {
	f := func(text string, want bool) {
		t.Helper()
		s, err := selector.Parse(text)
		if got := SelectsOnlyScrapeReports(s); err != nil || got != want {
			t.Errorf("%s: got %t, want %t: %v", text, got, want, err)
		}
	}
	f(`up{job="a"}`, true)
	f(`scrape_duration_seconds`, true)
	f(`{__name__=~"up|scrape_.*"}`, true)
	f(`{__name__=~"scrape_(a|b)"}`, true)

	f(`{job="up"}`, false)
	f(`{__name__!="up"}`, false)
	f(`{__name__=~"up.*"}`, false)
	f(`{__name__=~"up|uptime"}`, false)
	f(`{__name__=~"scrape_.*|a_total"}`, false)
	f(`{__name__=~"scrape_?r"}`, false)
}
