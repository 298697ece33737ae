package discovery

import (
	"context"
	"reflect"
	"slices"
	"sync/atomic"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// Relabel returns the component type discovery.relabel.
func Relabel() component.Kind {
	kind := component.Of[targetRules, targetRulesExport]("discovery.relabel", newDiscoveryRelabel).
		As(accounting.RoleProcessor, component.RunsOffline, component.ExportsOnBuild, component.HasRules).Shows(live.Targets)
	kind.Lint = func(a any) []component.ArgumentError { return lintMetricName(a.(targetRules)) }
	return kind
}

// lintMetricName finds a rule that is meant for series.
func lintMetricName(a targetRules) []component.ArgumentError {
	const name = "__name__"
	for _, r := range a.Rules {
		if r.TargetLabel == name {
			break // as for the targets of profiles
		}

		hasName := func(t args.Target) bool { return t.Target.Has(name) }
		if slices.Contains(r.SourceLabels, name) && !slices.ContainsFunc(a.Targets, hasName) {
			return []component.ArgumentError{{Text: `targets have no label "__name__"; to select metrics, use prometheus.relabel`}}
		}
	}
	return nil
}

// targetRules are the arguments of discovery.relabel: rules for targets.
type targetRules struct {
	Targets []args.Target `alloy:"targets,attr"`
	Rules   []*args.Rule  `alloy:"rule,block,optional"` // applied in this order
}

// targetRulesExport holds the kept targets, in order, and the rules.
type targetRulesExport struct {
	Output []args.Target `alloy:"output,attr"`
	Rules  args.RuleSet  `alloy:"rules,attr"`
}

// A discoveryRelabel is one discovery.relabel. It does all its work in Update.
type discoveryRelabel struct {
	env  component.Env
	args atomic.Pointer[targetRules]
	memo targetlist.Memo[relabelResult] // for the rules in args; only Update uses it
}

// relabelResult is the result of the rules for one target.
type relabelResult struct {
	target telemetry.Target
	isKept bool
	rule   int32 // index of the rule that dropped the target
}

// newDiscoveryRelabel exports the relabelled targets before it returns.
func newDiscoveryRelabel(env component.Env, a targetRules) (component.Instance[targetRules], error) {
	d := &discoveryRelabel{env: env}
	err := d.Update(a)
	env.Live.SetInitialState(func(emit func(string)) { d.emitResults(func(line func() string) { emit(line()) }) })
	return d, err
}

// Run blocks until ctx is done.
func (d *discoveryRelabel) Run(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

// Update applies the rules to the new targets, or to all if the rules have changed. Labels that
// begin with "__" are kept, because they configure the scrape.
func (d *discoveryRelabel) Update(a targetRules) error {
	if before := d.args.Load(); before != nil && !reflect.DeepEqual(before.Rules, a.Rules) {
		d.memo = targetlist.Memo[relabelResult]{}
		d.env.Flow.Ledger().RemoveSteps()
	}

	rules := args.Rules(a.Rules)
	b := labels.NewBuilder(labels.EmptyLabels())
	results := d.memo.Map(args.ViewTargets(a.Targets), func(t telemetry.Target) relabelResult {
		if rule, keep := applyRules(b, t, rules); !keep {
			return relabelResult{rule: int32(rule)}
		}

		result := b.Labels()
		if result.ByteSize() < t.ByteSize() { // the builder leaves room for the deleted labels
			result = result.Copy()
		}
		return relabelResult{target: result, isKept: true}
	})

	kept := make([]args.Target, 0, len(results))
	dropped := make([]int64, len(rules))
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
		d.emitResults(d.env.Live.Publish)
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

// listRuleCounts returns the accounting entries for a list of targets, of which rule i has dropped
// dropped[i].
func listRuleCounts(rules []*relabel.Config, targets int64, dropped []int64) (list []accounting.Entry) {
	kept := targets
	for i, name := range accounting.NameRules(rules) {
		kept -= dropped[i]
		list = append(list, accounting.Entry{
			Step:    name,
			Unit:    accounting.Targets,
			Out:     kept,
			Dropped: dropped[i],
		})
	}
	return append(list, accounting.Entry{
		Unit:    accounting.Targets,
		Out:     kept,
		Dropped: targets - kept,
	})
}

// emitResults emits a live debugging line with the result for each target.
func (d *discoveryRelabel) emitResults(emit func(line func() string)) {
	a := d.args.Load()
	tracer := newRuleTracer(a.Rules)
	for _, t := range a.Targets {
		emit(func() string {
			before := status.HideLabels(t.Target).String()
			after := "dropped"
			if end := tracer.relabelTarget(t.Target); !end.IsEmpty() {
				after = status.HideLabels(end).String()
			}
			return before + " => " + after
		})
	}
}

// Explain implements component.Relabeller.
func (d *discoveryRelabel) Explain(wanted func(before, after telemetry.Labels) bool) []status.Relabelling {
	a := d.args.Load()
	tracer := newRuleTracer(a.Rules)

	var out []status.Relabelling
	for _, t := range a.Targets {
		before := status.HideLabels(t.Target)
		if wanted(before, status.HideLabels(tracer.relabelTarget(t.Target))) {
			out = append(out, status.Relabelling{
				Component: d.env.ID,
				Before:    before,
				Steps:     tracer.traceSteps(t.Target),
			})
		}
	}
	return out
}

// A ruleTracer traces targets through relabelling rules. It is not safe for concurrent use.
//
// All rules operate on one builder, which is never reset from an intermediate label set: the result
// of a rule such as labelmap depends on the order in which earlier rules added labels.
type ruleTracer struct {
	rules   []*relabel.Config
	lines   []string
	b       *labels.Builder
	scratch labels.ScratchBuilder
}

func newRuleTracer(rules []*args.Rule) *ruleTracer {
	tracer := &ruleTracer{
		rules:   args.Rules(rules),
		b:       labels.NewBuilder(labels.EmptyLabels()),
		scratch: labels.NewScratchBuilder(16),
	}
	for _, r := range rules {
		tracer.lines = append(tracer.lines, r.Line())
	}
	return tracer
}

// relabelTarget returns the final labels of t, which are empty if t is dropped.
func (tracer *ruleTracer) relabelTarget(t telemetry.Target) telemetry.Labels {
	if _, keep := applyRules(tracer.b, t, tracer.rules); !keep {
		return labels.EmptyLabels()
	}
	return tracer.b.Labels()
}

// traceSteps returns the labels of t after each rule, up to the rule that drops it.
func (tracer *ruleTracer) traceSteps(t telemetry.Target) []status.Rule {
	steps := make([]status.Rule, 0, len(tracer.rules))
	tracer.b.Reset(t)
	for i, rule := range tracer.rules {
		kept := relabel.ProcessBuilder(tracer.b, rule)
		tracer.scratch.Reset()
		tracer.b.Range(func(l labels.Label) { tracer.scratch.Add(l.Name, l.Value) })
		tracer.scratch.Sort()

		steps = append(steps, status.Rule{
			Rule:   tracer.lines[i],
			Labels: status.HideLabels(tracer.scratch.Labels()),
			Kept:   kept,
		})
		if !kept {
			break
		}
	}
	return steps
}

// MappedExport implements component.TargetMapper.
func (targetRules) MappedExport() string { return "output" }
