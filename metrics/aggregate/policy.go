package aggregate

import (
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/metrics/aggregate/sharding"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// A policy is one version of the rules that are in effect. It is immutable.
type policy struct {
	epoch  telemetry.Epoch
	since  int64 // Unix ms
	rules  ruleList
	former []formerRules

	isStored bool // the previous process has had it
}

// formerRules were in effect recently, so a receiver may still have the series that they passed.
type formerRules struct {
	rules ruleList
	until time.Time
	plan  *takeoverPlan // for those series

	isStored bool
}

// replace returns the next policy.
func (p *policy) replace(rules ruleList, now time.Time, settings Settings) *policy {
	// Every series has a sample within one interval, also if its target moves meanwhile.
	recent := 2*settings.Interval + settings.Delay
	if p.isStored {
		// Discovery and the cluster may provide targets late, and queries see their series for this long.
		recent = max(recent, shard.Lookback*time.Millisecond)
	}

	// Without rules so far, the component may be new on some node, whose shards cannot write at once.
	// Nor can those of a process that has just started.
	start := now
	if len(p.rules.all) == 0 || p.isStored {
		start = now.Add(max(sharding.StartTime-settings.Interval-settings.Delay, 0))
	}

	former := slices.DeleteFunc(slices.Clone(p.former), func(f formerRules) bool { return !now.Before(f.until) })
	former = append(former, formerRules{
		rules:    p.rules,
		until:    start.Add(recent),
		plan:     planTakeover(start, settings),
		isStored: p.isStored,
	})
	return &policy{epoch: telemetry.NextEpoch(), since: now.UnixMilli(), rules: rules, former: former}
}

// isRecent reports whether series may still be changing over from former rules.
func (p *policy) isRecent() bool {
	return slices.ContainsFunc(p.former, func(f formerRules) bool { return time.Now().Before(f.until) })
}

// findTakeover returns the plan of the latest recent rules that have passed a series, or nil. A series
// without one must not get a staleness marker, which would create it at the receiver.
func (p *policy) findTakeover(lset labels.Labels, typ sampleType) *takeoverPlan {
	for _, f := range slices.Backward(p.former) {
		if time.Now().Before(f.until) && passesRaw(f.rules.find(lset, typ)) {
			return f.plan
		}
	}
	return nil
}

// findFormerRule returns the latest recent rule that has replaced a series, or nil, and whether it is one of
// the previous process.
func (p *policy) findFormerRule(lset labels.Labels, typ sampleType) (rule *aggregation.Rule, isStored bool) {
	for _, f := range slices.Backward(p.former) {
		if !time.Now().Before(f.until) {
			continue
		}
		if rule := f.rules.find(lset, typ); !passesRaw(rule) {
			return rule, f.isStored
		}
	}
	return nil, false
}

// A sampleType has the properties of samples on which the choice of a rule depends.
type sampleType uint8

const (
	plainFloats sampleType = iota
	gaugeFloats            // see aggregation.IsMisnamedGauge
	nativeHistograms
)

// find returns the first rule that takes a series, or nil.
func (l ruleList) find(lset labels.Labels, typ sampleType) *aggregation.Rule {
	for _, rule := range l.listCandidates(lset.Get(model.MetricNameLabel)) {
		needsFunction := typ == gaugeFloats && rule.Function == aggregation.ByName
		if !needsFunction && rule.Takes(lset, typ == nativeHistograms) {
			return rule
		}
	}
	return nil
}

// findAny returns the rule for the floats of a series, or else that for its native histograms.
func (l ruleList) findAny(lset labels.Labels, floats sampleType) (*aggregation.Rule, sampleType) {
	if rule := l.find(lset, floats); rule != nil {
		return rule, floats
	}
	return l.find(lset, nativeHistograms), nativeHistograms
}

// passesRaw reports whether samples pass if find has returned this rule for them.
func passesRaw(rule *aggregation.Rule) bool { return rule == nil || rule.Preview }

func areRulesEqual(a, b []aggregation.Rule) bool {
	isSameMatcher := func(x, y *labels.Matcher) bool { return x.Type == y.Type && x.Name == y.Name && x.Value == y.Value }
	return slices.EqualFunc(a, b, func(x, y aggregation.Rule) bool {
		hasSameOutput := x.Function == y.Function && x.Preview == y.Preview && slices.Equal(x.Without, y.Without)
		return hasSameOutput && slices.EqualFunc(x.Match, y.Match, isSameMatcher)
	})
}
