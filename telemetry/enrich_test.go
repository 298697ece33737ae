package telemetry

import (
	"testing"

	"github.com/prometheus/prometheus/model/labels"
)

func TestLinesGetLabelsOfTheirTarget(t *testing.T) {
	targets := []Target{
		labels.FromStrings("ip", "10.0.0.1", "rack", "old"),
		labels.FromStrings("ip", "10.0.0.1", "rack", "a1", "tenant", "x", "__meta_dc", "eu"),
		labels.FromStrings("ip", "10.0.0.2", "tenant", "y", "rack", "b2"),
		labels.FromStrings("rack", "no address"),
	}
	f := func(match map[string]string, copyNames []string, line, want Labels) {
		t.Helper()
		got, keep := NewEnrichIndex(EnrichConfig{Targets: targets, Match: match, Copy: copyNames}).Labels(line)
		if !keep || !labels.Equal(got, want) {
			t.Errorf("%s: got %s, %v; want %s", line, got, keep, want)
		}
	}
	one, two := map[string]string{"ip": "host"}, map[string]string{"ip": "host", "tenant": "team"}
	f(one, nil, labels.FromStrings("host", "10.0.0.1", "rack", "?"), labels.FromStrings("__meta_dc", "eu", "host", "10.0.0.1", "ip", "10.0.0.1", "rack", "a1", "tenant", "x"))
	f(one, []string{"rack"}, labels.FromStrings("host", "10.0.0.1"), labels.FromStrings("host", "10.0.0.1", "rack", "a1"))
	f(one, []string{"none"}, labels.FromStrings("host", "10.0.0.1"), labels.FromStrings("host", "10.0.0.1"))
	f(one, nil, labels.FromStrings("host", "10.0.0.9"), labels.FromStrings("host", "10.0.0.9"))
	f(one, nil, labels.EmptyLabels(), labels.EmptyLabels())
	f(two, []string{"rack"}, labels.FromStrings("host", "10.0.0.2", "team", "y"), labels.FromStrings("host", "10.0.0.2", "rack", "b2", "team", "y"))
	f(two, []string{"rack"}, labels.FromStrings("host", "10.0.0.2", "team", "x"), labels.FromStrings("host", "10.0.0.2", "team", "x"))
	f(two, []string{"rack"}, labels.FromStrings("host", "10.0.0.2"), labels.FromStrings("host", "10.0.0.2"))
}
