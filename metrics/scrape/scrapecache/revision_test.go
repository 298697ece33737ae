package scrapecache

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	promrelabel "github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/metrics/exposition"
	"github.com/divvy-collector/divvy/metrics/relabel"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// randomDropRules returns rules that drop some series of a pageGenerator.
func randomDropRules(r *rand.Rand) (rules []*promrelabel.Config) {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	for range r.IntN(4) {
		c := promrelabel.DefaultRelabelConfig
		c.NameValidationScheme = model.UTF8Validation
		c.Action, c.Regex = promrelabel.Drop, promrelabel.MustNewRegexp(pick("x0", "x1|y.", ".*1", "y3;", "x0;1?2", "2.?", ".+", ""))
		for _, name := range [][]string{{"__name__"}, {"a"}, {"__name__", "a"}, {"instance"}, nil}[r.IntN(5)] {
			c.SourceLabels = append(c.SourceLabels, model.LabelName(name))
		}
		rules = append(rules, &c)
	}
	return rules
}

// After a rule change, resolving only the affected series gives the same samples as an empty cache.
func TestRuleChangeResolvesOnlyAffectedSeries(t *testing.T) {
	rounds := 300
	if testenv.IsShort(t) {
		rounds = 50
	}
	resolved, lines := 0, 0
	for seed := range uint64(rounds) {
		s := &pageGenerator{r: rand.New(rand.NewPCG(seed, 3)), om: seed%3 == 0}
		media := mediaText
		if s.om {
			media = mediaOpenMetrics
		}
		cachedSink := newRecorder()
		rules := relabel.New(relabel.Config{Next: cachedSink})
		cached, live := newTestWalk(defaultRules(), cachedSink), map[string]bool{}
		cached.visit.Sink = rules
		for range 20 {
			body, list := s.nextPage(), randomDropRules(s.r)
			rules.Update(relabel.Config{Next: cachedSink, Rules: list})
			uncachedSink := newRecorder()
			uncached := newTestWalk(defaultRules(), uncachedSink)
			uncached.visit.Sink, uncached.t = relabel.New(relabel.Config{Next: uncachedSink, Rules: list}), cached.t
			want, tracked := scrapeAndCommit(uncached, uncachedSink, body, media)
			for series := range live {
				if !tracked[series] {
					want = append(want, series+" stale")
				}
			}
			before := cachedSink.resolveCalls
			got, _ := scrapeAndCommit(cached, cachedSink, body, media)
			resolved = resolved + cachedSink.resolveCalls - before
			lines = lines + len(got)
			live = tracked
			slices.Sort(want)
			slices.Sort(got)
			if diff := cmp.Diff(want, got); diff != "" {
				t.Fatalf("seed %d, %s, rules %v, body:\n%s(-without cache +with):\n%s", seed, media, formatRules(list), body, diff)
			}
		}
		cached.visit.Memory.Forget()
		if held := cachedSink.heldSeries(); len(held) > 0 || len(cachedSink.faults) > 0 {
			t.Fatalf("seed %d: held %v, faults %v", seed, held, cachedSink.faults)
		}
	}
	if resolved > 2*lines/3 {
		t.Errorf("%d series were resolved for %d samples: the cache was not used", resolved, lines)
	}
}

func formatRules(rules []*promrelabel.Config) (list []string) {
	for _, c := range rules {
		list = append(list, fmt.Sprint(c.SourceLabels, c.Regex))
	}
	return list
}

var _ telemetry.Reviser = (*relabel.Rules)(nil)

func TestRevisionFilterAppliesTargetLabels(t *testing.T) {
	revision := &telemetry.Revision{Names: []string{"job"}, Same: func(values []byte) bool { return values[0] != 'a' }}
	f := func(text string, honorLabels, want bool) {
		t.Helper()
		r := revisionFilter{revision: revision, target: &Target{Labels: labels.FromStrings("job", "a")}, honorLabels: honorLabels}
		if got := r.affectsText([]byte(text+" 1\n"), len(text), &exposition.Line{}, &family{}); got != want {
			t.Errorf("%s, honorLabels %t: affected is %t", text, honorLabels, got)
		}
	}
	f(`x`, true, true)
	f(`x{job="b"}`, false, true)
	f(`x{job="b"}`, true, false)
}
