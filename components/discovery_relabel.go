package components

import (
	"context"
	"reflect"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/accounting"
	"github.com/divvy-collector/divvy/internal/targetlist"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// targetRules are the arguments of discovery.relabel: rules for targets.
type targetRules struct {
	Targets []args.Target `alloy:"targets,attr"`
	Rules   []*args.Rule  `alloy:"rule,block,optional"` // applied in this order
}

// targetRulesExport is the targets that the rules keep, in order, and the
// rules themselves.
type targetRulesExport struct {
	Output []args.Target `alloy:"output,attr"`
	Rules  args.RuleSet  `alloy:"rules,attr"`
}

// A discoveryRelabel has no life of its own: it exports when it is updated.
type discoveryRelabel struct {
	env  component.Env
	args atomic.Pointer[targetRules]
	memo targetlist.Memo[relabelled] // for the rules in args; only Update uses it
}

// relabelled is the result of the rules for one target.
type relabelled struct {
	target telemetry.Target
	isKept bool
	rule   int32 // that has dropped it
}

// newDiscoveryRelabel exports at once.
func newDiscoveryRelabel(env component.Env, a targetRules) (component.Instance[targetRules], error) {
	d := &discoveryRelabel{env: env}
	err := d.Update(a)
	env.Live.Greet(func(say func(string)) { d.say(func(line func() string) { say(line()) }) })
	return d, err
}

// Run has nothing to do.
func (d *discoveryRelabel) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update applies the rules to the new targets, or to all if the rules have changed. Labels that
// begin with "__" stay: they steer the scrape.
func (d *discoveryRelabel) Update(a targetRules) error {
	if before := d.args.Load(); before != nil && !reflect.DeepEqual(before.Rules, a.Rules) {
		d.memo = targetlist.Memo[relabelled]{}
		d.env.Flow.Ledger().RemoveSteps()
	}
	rules, b := args.Rules(a.Rules), labels.NewBuilder(labels.EmptyLabels())
	results := d.memo.Map(args.ViewTargets(a.Targets), func(t telemetry.Target) relabelled {
		if rule, keep := applyRules(b, t, rules); !keep {
			return relabelled{rule: int32(rule)}
		}
		result := b.Labels()
		if result.ByteSize() < t.ByteSize() { // the builder leaves room for the deleted labels
			result = result.Copy()
		}
		return relabelled{target: result, isKept: true}
	})
	kept, dropped := make([]args.Target, 0, len(results)), make([]int64, len(rules))
	for _, r := range results {
		if r.isKept {
			kept = append(kept, args.Target{Target: r.target})
		} else {
			dropped[r.rule]++
		}
	}
	d.env.Flow.Ledger().SetCopies(listRuleCounts(rules, int64(len(results)), dropped))
	d.args.Store(&a)
	d.env.Flow.Add(len(kept))
	if d.env.Live.Watched() {
		d.say(d.env.Live.Say)
	}
	d.env.Export(targetRulesExport{Output: kept, Rules: a.Rules})
	return nil
}

// applyRules leaves the result of rules for t in b, and reports whether they keep it. A target of
// shared discovery keeps its host, because its owner would otherwise be a node that lacks it.
func applyRules(b *labels.Builder, t telemetry.Target, rules []*relabel.Config) (lastRule int, keep bool) {
	b.Reset(t)
	lastRule, keep = accounting.ApplyRules(b, rules)
	if host := t.Get(owner.PodHostLabel); host != "" {
		b.Set(owner.PodHostLabel, host)
	}
	return lastRule, keep
}

// listRuleCounts returns the accounts of a list of targets, of which each rule has dropped some.
func listRuleCounts(rules []*relabel.Config, targets int64, dropped []int64) (list []accounting.Entry) {
	kept := targets
	for i, name := range accounting.NameRules(rules) {
		kept -= dropped[i]
		list = append(list, accounting.Entry{Step: name, Unit: accounting.Targets, Counts: accounting.Counts{Out: kept, Dropped: dropped[i]}})
	}
	return append(list, accounting.Entry{Unit: accounting.Targets, Counts: accounting.Counts{Out: kept, Dropped: targets - kept}})
}

// say says what becomes of each target.
func (d *discoveryRelabel) say(say func(line func() string)) {
	a := d.args.Load()
	w := newWay(a.Rules)
	for _, t := range a.Targets {
		say(func() string {
			before, after := status.HideLabels(t.Target).String(), "dropped"
			if end := w.end(t.Target); !end.IsEmpty() {
				after = status.HideLabels(end).String()
			}
			return before + " => " + after
		})
	}
}

// Explain returns the ways of targets through the rules: see
// component.Relabeller.
func (d *discoveryRelabel) Explain(wanted func(before, after telemetry.Labels) bool) []status.Relabelling {
	a := d.args.Load()
	w := newWay(a.Rules)
	var out []status.Relabelling
	for _, t := range a.Targets {
		before := status.HideLabels(t.Target)
		if wanted(before, status.HideLabels(w.end(t.Target))) {
			out = append(out, status.Relabelling{Component: d.env.ID, Before: before, Steps: w.steps(t.Target)})
		}
	}
	return out
}

// A way is that of a target through rules. One goroutine may use it at a time.
//
// The rules work on one builder from the first to the last, and are never given
// a set of labels that was read from it: what a rule for many labels does
// depends on the order in which the rules before have added them.
type way struct {
	rules []*relabel.Config
	lines []string
	b     *labels.Builder
	read  labels.ScratchBuilder
}

// newWay returns the way through rules.
func newWay(rules []*args.Rule) *way {
	w := &way{
		rules: args.Rules(rules),
		b:     labels.NewBuilder(labels.EmptyLabels()),
		read:  labels.NewScratchBuilder(16),
	}
	for _, r := range rules {
		w.lines = append(w.lines, r.Line())
	}
	return w
}

// end returns what becomes of t; nothing if it is dropped.
func (w *way) end(t telemetry.Target) telemetry.Labels {
	if _, keep := applyRules(w.b, t, w.rules); !keep {
		return labels.EmptyLabels()
	}
	return w.b.Labels()
}

// steps returns what each rule makes of t, up to the one that drops it.
func (w *way) steps(t telemetry.Target) []status.Rule {
	steps := make([]status.Rule, 0, len(w.rules))
	w.b.Reset(t)
	for i, rule := range w.rules {
		kept := relabel.ProcessBuilder(w.b, rule)
		w.read.Reset()
		w.b.Range(func(l labels.Label) { w.read.Add(l.Name, l.Value) })
		w.read.Sort()
		steps = append(steps, status.Rule{Rule: w.lines[i], Labels: status.HideLabels(w.read.Labels()), Kept: kept})
		if !kept {
			break
		}
	}
	return steps
}
