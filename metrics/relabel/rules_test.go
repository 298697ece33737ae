package relabel

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
)

// For random rules and series, a ruleList gives the same results as Prometheus, with a cold or warm
// cache.
func TestRuleListMatchesPrometheus(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var before ruleList
	for range 3000 {
		var rules []*relabel.Config
		for range 1 + r.IntN(4) {
			rules = append(rules, randomRule(r))
		}
		p := compileRules(rules, before)
		for range 20 {
			lset := randomLabels(r)
			want, got := labels.NewBuilder(lset), labels.NewBuilder(lset)
			wantKeep, gotKeep := relabel.ProcessBuilder(want, rules...), p.apply(got)
			if wantKeep != gotKeep || (wantKeep && !labels.Equal(want.Labels(), got.Labels())) {
				t.Fatalf("%s\nof %s: %t %s; want %t %s", rulesKey(rules), lset, gotKeep, got.Labels(), wantKeep, want.Labels())
			}
		}
		before = p
	}
}

// randomRule returns a rule with a random action on a small set of labels.
func randomRule(r *rand.Rand) *relabel.Config {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	c := relabel.DefaultRelabelConfig
	c.NameValidationScheme = model.UTF8Validation
	if r.IntN(4) == 0 {
		c.NameValidationScheme = model.LegacyValidation
	}
	c.Action = relabel.Action(pick("replace", "replace", "keep", "drop", "keepequal", "dropequal", "hashmod",
		"labelmap", "labeldrop", "labelkeep", "lowercase", "uppercase"))
	for range r.IntN(3) {
		c.SourceLabels = append(c.SourceLabels, model.LabelName(pick("__name__", "a", "b", "c")))
	}
	c.Separator = pick(";", "", "-")
	if r.IntN(3) > 0 {
		c.Regex = relabel.MustNewRegexp(pick("(.*)", "", "x", "(.)(.*)", "[ab](.?)", "x;(.+)|y", "__name__|a|b"))
	}
	c.Modulus = 3
	c.TargetLabel = pick("a", "b", "d", "$1", "t_${1}", "a$1é", "é", "")
	c.Replacement = pick("$1", "", "x", "$2$1", "n_$1", "a$1é")
	return &c
}

// randomLabels returns a random subset of a small set of labels.
func randomLabels(r *rand.Rand) labels.Labels {
	lb := labels.NewBuilder(labels.EmptyLabels())
	for _, name := range []string{"__name__", "a", "b", "c"} {
		if r.IntN(3) > 0 {
			lb.Set(name, []string{"x", "y", "aX", "b1", "xy"}[r.IntN(5)])
		}
	}
	return lb.Labels()
}

// Long texts are matched normally, but not cached.
func TestLongTextsAreNotCached(t *testing.T) {
	c := relabel.DefaultRelabelConfig
	c.Action = relabel.Keep
	c.Regex = relabel.MustNewRegexp("x*")
	c.SourceLabels = model.LabelNames{"a"}
	p := compileRules([]*relabel.Config{&c}, nil)
	kept := func(text string) (keep bool, n int) {
		keep = p.apply(labels.NewBuilder(labels.FromStrings("a", text)))
		for i := range p[0].cache.buckets {
			if p[0].cache.buckets[i].Load() != nil {
				n++
			}
		}
		return keep, n
	}
	for range 2 {
		if keep, n := kept(strings.Repeat("x", maxCachedTextBytes+1)); !keep || n != 0 {
			t.Errorf("a long text: %t, %d cached; want true, 0", keep, n)
		}
	}
	if keep, n := kept(strings.Repeat("x", maxCachedTextBytes)); !keep || n != 1 {
		t.Errorf("a shorter text: %t, %d cached; want true, 1", keep, n)
	}
}

// A rule keeps its cache when other rules change.
func TestCacheSurvivesReload(t *testing.T) {
	drop := func(text string) *relabel.Config {
		c := relabel.DefaultRelabelConfig
		c.Action = relabel.Drop
		c.Regex = relabel.MustNewRegexp(text)
		c.SourceLabels = model.LabelNames{"a"}
		return &c
	}
	p := compileRules([]*relabel.Config{drop("x"), drop("y")}, nil)
	for i := range 10_000 {
		p.apply(labels.NewBuilder(labels.FromStrings("a", fmt.Sprint(i))))
	}
	q := compileRules([]*relabel.Config{drop("x"), drop("z")}, p)
	if q[0].cache != p[0].cache {
		t.Error("the unchanged rule lost its cache")
	}
	if q[1].cache == p[1].cache {
		t.Error("the changed rule kept the old cache")
	}
}
