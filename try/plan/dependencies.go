package plan

import (
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry"
)

// checkRules names the changes on a delivery that cannot be computed by applying new rules to the
// series as they are sent now.
func (p *Plan) checkRules(d delivery) {
	old, next := d.before.listRules(), d.after.listRules()
	add := func(rule placedRule, reason string) {
		p.addUncomputed(rule.component, []string{Series}, "The effect of %s is not computed, because %s; use divvy try.",
			rule.name, reason)
	}

	for _, rule := range old {
		switch {
		case isFilter(rule.Config), slices.ContainsFunc(next, rule.equals), slices.ContainsFunc(next, rule.isReplacedBy):
		case rule.removesLabels():
			p.addUncomputed(rule.component, nil, "%s: labels that a removed or changed rule drops now may return, "+
				"which starts new series.", rule.component)
		default:
			p.addUncomputed(rule.component, []string{Series}, "The running %s is changed or no longer applied, and the "+
				"labels that series have without it are not known; use divvy try.", rule.name)
		}
	}

	for i, rule := range next {
		at := slices.IndexFunc(old, rule.equals)
		switch {
		case i >= len(d.after.upstream) && slices.ContainsFunc(d.external, rule.reads):
			add(rule, "it reads a changed external label")
		case at < 0 && rule.reads(telemetry.TenantLabel):
			add(rule, "nodes do not report the tenant of each series")
		case at < 0 && rule.writes(telemetry.TenantLabel) && slices.ContainsFunc(next[:i], rule.dependsOn):
			add(rule, "it derives the tenant from the result of another rule")
		case at >= 0 && !rule.hasSameInput(old, next):
			add(rule, "other rules than now set its labels")
		}
	}
}

// hasSameInput reports whether the same rules precede r in both lists, as far as they affect its result.
func (r placedRule) hasSameInput(old, next []placedRule) bool {
	listInputs := func(list []placedRule) []placedRule {
		earlier := slices.Clone(list[:slices.IndexFunc(list, r.equals)])
		return slices.DeleteFunc(earlier, func(other placedRule) bool {
			isOverwritten := other.TargetLabel != "" && r.writes(other.TargetLabel) && slices.ContainsFunc(old, other.equals)
			return !r.dependsOn(other) && !isOverwritten
		})
	}
	return slices.EqualFunc(listInputs(old), listInputs(next), placedRule.equals)
}

func (r placedRule) equals(other placedRule) bool { return r.line == other.line }

// isReplacedBy reports whether other overwrites the result of r in the same series.
func (r placedRule) isReplacedBy(other placedRule) bool {
	hasSameTarget := r.TargetLabel != "" && r.TargetLabel == other.TargetLabel && r.Action == other.Action
	hasSameMatch := slices.Equal(r.SourceLabels, other.SourceLabels) && r.Separator == other.Separator &&
		r.Regex.String() == other.Regex.String()
	return hasSameTarget && hasSameMatch && !r.reads(r.TargetLabel)
}

func (r placedRule) removesLabels() bool {
	return r.Action == relabel.LabelDrop || r.Action == relabel.LabelKeep
}

func (r placedRule) reads(name string) bool {
	return slices.Contains(r.SourceLabels, model.LabelName(name)) || (isFilter(r.Config) && r.TargetLabel == name)
}

// writes reports whether a rule may set or remove a label.
func (r placedRule) writes(name string) bool {
	if r.removesLabels() {
		return r.Regex.MatchString(name) == (r.Action == relabel.LabelDrop)
	}
	return !isFilter(r.Config) && r.TargetLabel == name
}

// dependsOn reports whether r reads a label that other may set or remove.
func (r placedRule) dependsOn(other placedRule) bool {
	return slices.ContainsFunc(r.SourceLabels, func(name model.LabelName) bool { return other.writes(string(name)) })
}
