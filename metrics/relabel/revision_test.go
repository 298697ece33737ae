package relabel

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// validRule is like randomRule, but always sets a target, as validation requires.
func validRule(r *rand.Rand) *relabel.Config {
	c := randomRule(r)
	if c.TargetLabel == "" {
		c.TargetLabel = "d"
	}
	return c
}

// randomRuleChange returns one to five rules, and a copy with one or two random edits.
func randomRuleChange(r *rand.Rand) (before, after []*relabel.Config) {
	for range 1 + r.IntN(5) {
		before = append(before, validRule(r))
	}
	after = slices.Clone(before)
	for range 1 + r.IntN(2) {
		at := r.IntN(len(after) + 1)
		if at < len(after) && r.IntN(3) > 0 {
			after = slices.Delete(after, at, at+1)
		}
		if r.IntN(3) > 0 {
			after = slices.Insert(after, at, validRule(r))
		}
	}
	return before, after
}

// referenceResult relabels lset with the Prometheus implementation.
func referenceResult(rules []*relabel.Config, lset labels.Labels) labels.Labels {
	b := labels.NewBuilder(lset)
	if !relabel.ProcessBuilder(b, rules...) {
		return labels.EmptyLabels()
	}
	return b.Labels()
}

// A series that a revision reports as unaffected has the same result, also when the revision is
// translated through upstream rules.
func TestRevisionKeepsNoSeriesThatChanges(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	checked := 0
	same := 0
	wrong := 0
	check := func(rev *telemetry.Revision, lset, was, is labels.Labels) {
		if rev == nil {
			return
		}
		checked++
		if !rev.Same(appendValues(nil, rev.Names, lset)) {
			return
		}
		same++
		if !labels.Equal(was, is) {
			wrong++
			t.Errorf("%s was %s and is %s", lset, was, is)
		}
	}
	for range 8_000 {
		before, after := randomRuleChange(r)
		first := []*relabel.Config{validRule(r), validRule(r)}
		own := compileRules(before, nil).computeRevision(compileRules(after, nil))
		var translated *telemetry.Revision
		if own != nil {
			translated = compileRules(first, nil).translateRevision(own)
		}
		for range 5 {
			lset := randomLabels(r)
			check(own, lset, referenceResult(before, lset), referenceResult(after, lset))
			downstream := referenceResult(first, lset)
			if downstream.IsEmpty() {
				continue // dropped before and after
			}
			check(translated, lset, referenceResult(before, downstream), referenceResult(after, downstream))
		}
		if wrong > 0 {
			t.Fatalf("of %s\nto %s\nbehind %s", rulesKey(before), rulesKey(after), rulesKey(first))
		}
	}
	if checked < 10_000 || same < checked/3 {
		t.Errorf("%d series checked, %d unaffected: too few to prove anything", checked, same)
	}
}

// newDropRule returns a rule that drops series by their name.
func newDropRule(name string) *relabel.Config {
	c := relabel.DefaultRelabelConfig
	c.Action, c.Regex = relabel.Drop, relabel.MustNewRegexp(name)
	c.SourceLabels = append(c.SourceLabels, model.MetricNameLabel)
	return &c
}

// One change, here or downstream, yields a revision. Two changes or a new sink do not.
func TestReviseCoversOnlyOneChange(t *testing.T) {
	last := sinktest.NewRecorder()
	second := New(Config{Next: last})
	first := New(Config{Next: second})
	checkRevision := func(since telemetry.Epoch, want bool) {
		t.Helper()
		rev := first.Revise(since)
		if rev == nil {
			if want {
				t.Error("got no revision")
			}
			return
		}
		a := rev.Same(appendValues(nil, rev.Names, labels.FromStrings(model.MetricNameLabel, "a")))
		b := rev.Same(appendValues(nil, rev.Names, labels.FromStrings(model.MetricNameLabel, "b")))
		if !want || a || !b {
			t.Errorf("a is the same: %t; b: %t; want a revision: %t", a, b, want)
		}
	}
	since := first.Epoch()
	first.Update(Config{Next: second, Rules: []*relabel.Config{newDropRule("a")}})
	checkRevision(since, true)
	second.Update(Config{Next: last, Rules: []*relabel.Config{newDropRule("a")}})
	checkRevision(since, false)
	since = first.Epoch()
	second.Update(Config{Next: last})
	checkRevision(since, true)
	since = first.Epoch()
	first.Update(Config{Next: second})
	first.Update(Config{Next: second, Rules: []*relabel.Config{newDropRule("a")}})
	checkRevision(since, false)
	since = first.Epoch()
	first.Update(Config{Next: last})
	checkRevision(since, false)
	since = first.Epoch()
	last.Change()
	checkRevision(since, false)
}
