package aggregate

import (
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/internal/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry"
)

// A policy is one version of the rules that are in effect. It is immutable.
type policy struct {
	epoch  telemetry.Epoch
	rules  ruleList
	former []formerRules
}

// formerRules were in effect recently, so a receiver may still have the series that they passed.
type formerRules struct {
	rules ruleList
	until time.Time
}

// replace returns the next policy. The rules of p count as recent for the given time.
func (p *policy) replace(rules ruleList, now time.Time, recent time.Duration) *policy {
	former := slices.DeleteFunc(slices.Clone(p.former), func(f formerRules) bool { return !now.Before(f.until) })
	former = append(former, formerRules{rules: p.rules, until: now.Add(recent)})
	return &policy{epoch: telemetry.NextEpoch(), rules: rules, former: former}
}

// wasRaw reports whether recent rules have passed a series. Any other series must not get a
// staleness marker, which would create it at the receiver.
func (p *policy) wasRaw(lset labels.Labels, isNative bool) bool {
	return slices.ContainsFunc(p.former, func(f formerRules) bool {
		return time.Now().Before(f.until) && passesRaw(f.rules.find(lset, isNative))
	})
}

type ruleList []aggregation.Rule

// find returns the first rule that takes a series, or nil.
func (l ruleList) find(lset labels.Labels, isNative bool) *aggregation.Rule {
	for i := range l {
		if l[i].Takes(lset, isNative) {
			return &l[i]
		}
	}
	return nil
}

// findAny returns the rule for the floats of a series, or else that for its native histograms.
func (l ruleList) findAny(lset labels.Labels) (rule *aggregation.Rule, isForFloats bool) {
	if rule := l.find(lset, false); rule != nil {
		return rule, true
	}
	return l.find(lset, true), false
}

// passesRaw reports whether samples pass if find has returned this rule for them.
func passesRaw(rule *aggregation.Rule) bool { return rule == nil || rule.Preview }

func areRulesEqual(a, b ruleList) bool {
	isSameMatcher := func(x, y *labels.Matcher) bool { return x.Type == y.Type && x.Name == y.Name && x.Value == y.Value }
	return slices.EqualFunc(a, b, func(x, y aggregation.Rule) bool {
		hasSameOutput := x.Function == y.Function && x.Preview == y.Preview && slices.Equal(x.Without, y.Without)
		return hasSameOutput && slices.EqualFunc(x.Match, y.Match, isSameMatcher)
	})
}
