package fleetcmd

import (
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestSelectorWithAURLIsNotAURL(t *testing.T) {
	for text, isSelector := range map[string]bool{
		`{instance="http://a/"}`:    true,
		`up{instance="http://a/"}`:  true,
		`instance="http://a/"`:      true,
		`instance=http://a/`:        true,
		`http://a/metrics?a=b`:      false,
		`http://a/?match={job="a"}`: false,
	} {
		var q fleet.TargetQuery
		err := parseTargetArg(&q, text)
		if err != nil || (q.Matchers == text) != isSelector || (q.URL == text) == isSelector {
			t.Errorf("%s: got matchers %q, URL %q, error %v", text, q.Matchers, q.URL, err)
		}
	}
}

func TestOwnerNamesTheDroppingRule(t *testing.T) {
	target := status.Relabelling{
		Component: "discovery.relabel.r",
		Before:    labels.FromStrings("__address__", "a:1"),
		Steps:     []status.Rule{{Rule: "first", Kept: true}, {Rule: "second"}},
	}
	page := targets.Page{Dropped: targets.Dropped{Count: 3, Targets: []status.Relabelling{target}}}

	var out strings.Builder
	if showOwners(printer{w: &out}, apiResponse{}, "a:1", page) {
		t.Error("a dropped target counts as healthy")
	}

	want := `no node scrapes a target a:1

a:1 is dropped by rule 2 of discovery.relabel.r
  rule       second
  labels     {__address__="a:1"}

2 more
`
	if out.String() != want {
		t.Errorf("got:\n%s\nwant:\n%s", &out, want)
	}
}
