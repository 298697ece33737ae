package discovery

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/componenttest"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

var _ component.Relabeller = (*discoveryRelabel)(nil)

// formatRelabellings renders each step and its result.
func formatRelabellings(list []status.Relabelling) string {
	var b strings.Builder
	for _, r := range list {
		fmt.Fprintf(&b, "%s\n", r.Before)
		for _, s := range r.Steps {
			result := "dropped"
			if s.Kept {
				result = s.Labels.String()
			}
			fmt.Fprintf(&b, "  %s\n    %s\n", s.Rule, result)
		}
	}
	return b.String()
}

// An explanation lists each rule, up to the one that drops the target.
func TestRelabellingIsExplainedStepByStep(t *testing.T) {
	r := componenttest.Start(t, newDiscoveryRelabel, `
		targets = [
			{"__address__" = "a:1", "__meta_role" = "web"},
			{"__address__" = "b:1", "__meta_role" = "db"},
			{"__address__" = "c:1", "__meta_role" = "web"},
		]
		rule {
			source_labels = ["__meta_role"]
			target_label  = "role"
		}
		rule {
			source_labels = ["__meta_role"]
			regex         = "web"
			action        = "keep"
		}
		rule {
			source_labels = ["__address__"]
			regex         = "(.*):.*"
			target_label  = "host"
		}`, nil)
	all := r.Instance.(component.Relabeller).Explain(func(before, after telemetry.Labels) bool {
		return before.Get("__address__") != "c:1" && after.IsEmpty() == (before.Get("__address__") == "b:1")
	})
	want := `{__address__="a:1", __meta_role="web"}
  replace: [__meta_role] → role
    {__address__="a:1", __meta_role="web", role="web"}
  keep: [__meta_role] =~ "web"
    {__address__="a:1", __meta_role="web", role="web"}
  replace: [__address__] =~ "(.*):.*" → host
    {__address__="a:1", __meta_role="web", host="a", role="web"}
{__address__="b:1", __meta_role="db"}
  replace: [__meta_role] → role
    {__address__="b:1", __meta_role="db", role="db"}
  keep: [__meta_role] =~ "web"
    dropped
`
	if diff := cmp.Diff(want, formatRelabellings(all)); diff != "" {
		t.Error(diff)
	}
	if all[0].Component != "kind.test.default" {
		t.Errorf("component %q", all[0].Component)
	}
}

// An explanation hides passwords in addresses, URLs and rules.
func TestExplanationsHideSecrets(t *testing.T) {
	r := componenttest.Start(t, newDiscoveryRelabel, `
		targets = [{"__address__" = "me:hush1@a:1", "__meta_url" = "http://me:hush2@sd/", "__param_token" = "hush3"}]
		rule {
			source_labels = ["__meta_url"]
			regex         = "http://me:hush4@sd/.*"
			target_label  = "__param_api_key"
			replacement   = "hush5"
		}
		rule {
			target_label = "proxy"
			replacement  = "http://me:hush6@proxy/"
		}`, nil)
	all := r.Instance.(component.Relabeller).Explain(func(before, after telemetry.Labels) bool {
		if strings.Contains(before.String()+after.String(), "hush") {
			t.Errorf("the filter received %s and %s", before, after)
		}
		return true
	})
	text, err := json.Marshal(all)
	if err != nil || len(all) != 1 || len(all[0].Steps) != 2 || strings.Contains(string(text), "hush") {
		t.Errorf("explained as %s, %v", text, err)
	}
}

// Explain may run concurrently with Update.
func TestExplainsWhileUpdated(t *testing.T) {
	r := componenttest.Start(t, newDiscoveryRelabel, `targets = []`, nil)
	var wg sync.WaitGroup
	wg.Go(func() {
		for range 100 {
			r.Instance.(component.Relabeller).Explain(func(_, _ telemetry.Labels) bool { return true })
		}
	})
	for i := range 100 {
		if err := r.Update(fmt.Sprintf(`targets = [{"__address__" = "a:%d"}]`, i)); err != nil {
			t.Error(err)
		}
	}
	wg.Wait()
}

// FuzzTraceMatchesRelabelling generates rules and a target. Tracing the rules one by one must give the
// same result as applying them together.
func FuzzTraceMatchesRelabelling(f *testing.F) {
	f.Add([]byte{0})
	f.Add([]byte("labelmap after a label that sorts first"))
	f.Add([]byte{9, 3, 1, 4, 1, 5, 9, 2, 6, 5, 3, 5, 8, 9, 7, 9, 3, 2, 3, 8, 4, 6, 2, 6, 4, 3})
	f.Fuzz(func(t *testing.T, seed []byte) {
		d := &generator{seed: seed}
		target, rules := d.newTarget(), d.newRules()
		w := newRuleTracer(rules)
		steps := w.traceSteps(target)
		after, kept := target, true
		for _, s := range steps {
			after, kept = s.Labels, s.Kept
		}
		b := labels.NewBuilder(target)
		wantKept := relabel.ProcessBuilder(b, args.Rules(rules)...)
		want := b.Labels()
		if kept != wantKept || (kept && !labels.Equal(after, want)) {
			t.Errorf("steps end at %s, %v; together the rules give %s, %v\n%s",
				after, kept, want, wantKept, strings.Join(w.lines, "\n"))
		}
		if end := w.relabelTarget(target); (kept && !labels.Equal(end, want)) || (!kept && !end.IsEmpty()) {
			t.Errorf("relabelTarget returns %s, %v", end, kept)
		}
	})
}

// A generator derives targets and rules from fuzz input.
type generator struct{ seed []byte }

// pick returns one of list.
func (g *generator) pick(list ...string) string {
	if len(g.seed) == 0 {
		return list[0]
	}
	n := int(g.seed[0])
	g.seed = g.seed[1:]
	return list[n%len(list)]
}

func (g *generator) pickName() string { return g.pick("a", "b", "x_a", "z_a", "x_b", "z_b", "job") }

func (g *generator) newTarget() telemetry.Target {
	b := labels.NewBuilder(labels.EmptyLabels())
	for range 4 {
		b.Set(g.pickName(), g.pick("1", "2", "x", ""))
	}
	return b.Labels()
}

func (g *generator) newRules() (list []*args.Rule) {
	for range 8 {
		r := new(args.Rule)
		r.SetToDefault()
		action := g.pick("replace", "labelmap", "labeldrop", "labelkeep", "keep", "drop", "keepequal", "dropequal", "hashmod", "uppercase")
		r.Action = args.Action(action)
		switch action {
		case "labelmap":
			r.Regex, r.Replacement = args.Regex(g.pick("._(.)", "(.)", "x_(.*)")), g.pick("$1", "x_$1", "${1}_a")
		case "labeldrop", "labelkeep":
			r.Regex = args.Regex(g.pick("z_.*", "x_.*", ".*"))
		default:
			r.SourceLabels = []string{g.pickName()}
		}
		switch action {
		case "replace":
			r.Regex = args.Regex(g.pick("(.*)", "(1)", ".+"))
			r.TargetLabel = g.pickName()
			r.Replacement = g.pick("$1", "", "v")
		case "keep", "drop":
			r.Regex = args.Regex(g.pick(".*", "1", "x?"))
		case "keepequal", "dropequal", "uppercase", "hashmod":
			r.TargetLabel, r.Modulus = g.pickName(), 2
		}
		if action != "hashmod" {
			r.Modulus = 0
		}
		list = append(list, r)
	}
	return list
}

func TestCachedResultsMatchNewComponent(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	build := func(a targetRules, output *[]args.Target) component.Instance[targetRules] {
		c, err := newDiscoveryRelabel(component.Env{Export: func(e any) { *output = e.(targetRulesExport).Output }}, a)
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	var got, want []args.Target
	changed := build(targetRules{}, &got)
	for step := range 300 {
		drop := new(args.Rule)
		drop.SetToDefault()
		drop.SourceLabels = []string{"n"}
		drop.Action = "drop"
		drop.Regex = args.Regex(fmt.Sprint(step / 10 % 5))
		a := targetRules{Rules: []*args.Rule{drop}}
		for range random.IntN(8) {
			a.Targets = append(a.Targets, args.FromMap(map[string]string{"n": fmt.Sprint(random.IntN(5))}))
		}
		build(a, &want)
		if err := changed.Update(a); err != nil || !slices.Equal(got, want) {
			t.Fatalf("step %d: got %v and %v, want %v", step, got, err, want)
		}
	}
}
