package queries

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/relabel"
)

func TestNarrowSetHasTheSameResults(t *testing.T) {
	for _, c := range fileCases {
		set := newSet(t, c[0])
		e := Aggregate(Aggregation{Rule: newRule(t, "a_total", "")})
		if got, want := set.Narrow(e.scope).Check(e), set.Check(e); !reflect.DeepEqual(got, want) {
			t.Errorf("%s:\n got %+v\nwant %+v", c[0], got, want)
		}
	}

	set := newSet(t, `[{expr: a}, {expr: b}, {expr: '{job="j"}'}, {expr: a default 0}, {expr: b c}]`)
	if got := set.Narrow(Matching(newRule(t, "a", "").Match)).Files[0].Queries; got != 3 {
		t.Errorf("got %d queries, want 3", got)
	}
}

func TestFinitePatternsAreEnumerated(t *testing.T) {
	f := func(pattern string, want ...string) {
		t.Helper()
		if got := slices.Sorted(slices.Values(listLiterals(pattern))); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", pattern, got, want)
		}
	}
	f(`a|b|`, "", "a", "b")
	f(`(a\.b|c[12])(_sum)?`, "a.b", "a.b_sum", "c1", "c1_sum", "c2", "c2_sum")
	f(`a|b.`)
	f(`(?i)ab`)
	f(`a|[^b]`)
	f(`\w\w\w\w`)
}

func listMetricNames(count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprintf("app%d_requests_%d_total", i%37, i))
	}
	return names
}

func TestLongListOfNamesIsExact(t *testing.T) {
	names := listMetricNames(1000)
	pattern := "(" + strings.Join(names, "|") + ")"

	f := newChecker(t, Drop(Matching(newRule(t, `{__name__=~"`+pattern+`"}`, "").Match)))
	f(names[999], "breaks")
	f(`{job="a", __name__!~"app.*"}`, "not used")

	rule := &relabel.Config{Action: relabel.Drop, Regex: relabel.MustNewRegexp(pattern)}
	rule.SourceLabels = model.LabelNames{model.MetricNameLabel}
	unsent := Unsent{IsSent: map[string]bool{}, DroppedBy: rule}
	for _, name := range names[1:] {
		unsent.IsSent[name] = true
	}

	f = newChecker(t, Drop(unsent))
	f(`{__name__=~"app0_.*"}`, "breaks")
	f(`{__name__=~"app1_.*"}`, "not used")
}

func BenchmarkLargeFleet(b *testing.B) {
	names := listMetricNames(5000)
	var text strings.Builder
	for i := range 2000 {
		fmt.Fprintf(&text, "- expr: sum(rate(%s[5m])) / sum(rate(%s[5m]))\n", names[i%700], names[i/3])
		if i%50 == 0 {
			fmt.Fprintf(&text, "- expr: sum({__name__=~'app%d_.*'})\n", i)
		}
	}
	set := newSet(b, text.String())

	var effects []Effect
	for _, name := range names {
		effects = append(effects, Aggregate(Aggregation{Rule: newRule(b, name, "")}))
	}
	drop := Drop(Matching(newRule(b, `{__name__=~"(`+strings.Join(names[500:1500], "|")+`)"}`, "").Match))

	b.Run("Narrow", func(b *testing.B) {
		for b.Loop() {
			for _, e := range effects {
				set.Narrow(e.scope).CheckAlone(e)
			}
		}
	})
	b.Run("CheckEach", func(b *testing.B) {
		for b.Loop() {
			set.CheckEach(append(effects[:500:500], drop)...)
		}
	})
}
