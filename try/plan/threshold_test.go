package plan

import (
	"fmt"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// newScrapeModel returns a scrape of one target whose label zone stands for a value of the environment.
func newScrapeModel(limits Limits, zone string) Model {
	target := labels.FromStrings("__address__", "a:80", "job", "j", "instance", "a", "zone", zone)
	return Model{Components: []Component{
		{ID: "out", Kind: "prometheus.remote_write"},
		{ID: "in", Kind: "prometheus.scrape", ForwardTo: []string{"out"}, Targets: []telemetry.Target{target}, Limits: limits},
	}}
}

// newScrapeState returns a fleet that sends up and three histograms of four buckets.
func newScrapeState() State {
	series := []telemetry.Labels{labels.FromStrings("__name__", "up", "job", "j", "instance", "a")}
	for i := range 12 {
		series = append(series, labels.FromStrings("__name__", "h_bucket", "job", "j", "instance", "a",
			"path", fmt.Sprint(i/4), "le", fmt.Sprint(i%4)))
	}
	return State{Model: newScrapeModel(Limits{}, "node"), Series: []volume.Sample{{Component: "out", Total: 13, Series: series}}}
}

func TestLimitsDropSeries(t *testing.T) {
	for limits, want := range map[Limits]int64{{Series: 12}: 0, {Series: 11}: 4, {Samples: 12}: 0, {Samples: 11}: 12} {
		p := Compare(newScrapeState(), newScrapeModel(limits, "node"))
		if got := SumSeries(p.Dropped); got != want || !p.IsComputed(Series) {
			t.Errorf("%+v drops %d series, want %d; not computed: %v", limits, got, want, p.Uncomputed)
		}
	}
}

func TestThresholdFailsIfExceededOrUnknown(t *testing.T) {
	f := func(text string, silent []fleet.Silent, wantFailures int) {
		t.Helper()
		var threshold Threshold
		if err := threshold.Set(text); err != nil {
			t.Fatal(err)
		}

		state := newScrapeState()
		state.SetSilent(silent)
		p := Compare(state, newScrapeModel(Limits{Series: 8}, "node"))
		p.CheckThreshold(Series, threshold)
		if len(p.Exceeded) != wantFailures {
			t.Errorf("%s: got %q, want %d failures", text, p.Exceeded, wantFailures)
		}
	}
	f("4", nil, 0)
	f("3", nil, 1)
	f("31%", nil, 0)
	f("30%", nil, 1)
	f("100%", []fleet.Silent{{Name: "b"}}, 1)

	for _, text := range []string{"", "-1", "1.5", "101%", "NaN%", "many"} {
		if new(Threshold).Set(text) == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

func TestUnchangedExpressionKeepsTheValueOfTheNode(t *testing.T) {
	next := newScrapeModel(Limits{}, "client")
	next.Text.Attributes = map[string]string{"zone": `sys.env("ZONE")`}
	next.Baseline = new(newScrapeModel(Limits{}, "client"))

	p := Compare(newScrapeState(), next)
	if len(p.Gained)+len(p.Lost)+len(p.Relabeled) > 0 {
		t.Errorf("gained %v, lost %v, relabelled %v", p.Gained, p.Lost, p.Relabeled)
	}
}

func TestLogRecordsCountAsLines(t *testing.T) {
	for _, p := range []Plan{
		{Items: []ItemEffect{{Unit: LogRecords, Before: 2, After: 1, Lost: 1}}},
		{Uncomputed: []Uncomputed{{Units: []string{LogRecords}}}},
	} {
		p.CheckThreshold(Lines, Threshold{text: "0"})
		if len(p.Exceeded) != 1 {
			t.Errorf("%+v passes", p)
		}
	}
}

func TestArgumentsOfAnUnknownModuleAreNotComputed(t *testing.T) {
	newText := func(level string) configdiff.Block {
		return configdiff.Parse(map[string][]byte{"a.alloy": fmt.Appendf(nil, `lib.logs "a" { drop = %q }`, level)})
	}
	running := State{
		Text:       newText("debug"),
		Components: []Component{{ID: "lib.logs.a/loki.write.out", Kind: "loki.write"}}}

	for level, want := range map[string]bool{"debug": true, "info": false} {
		p := Compare(running, Model{Text: newText(level)})
		if p.IsComputed(Lines) != want {
			t.Errorf("%s: not computed: %v", level, p.Uncomputed)
		}
	}
}
