package aggregate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/internal/telemetry/aggregation"
)

// A usageTable has an entry for each rule of the current policy that has matched a local series.
type usageTable map[*aggregation.Rule]*ruleUsage

// A ruleUsage summarises the series that a rule has matched.
type ruleUsage struct {
	since    time.Time // of the first
	hasTaken bool      // one has a type that the rule takes
	hasLabel bool      // one has a label that the rule removes
}

// addSeries records a series that a rule matches.
func (t usageTable) addSeries(rule *aggregation.Rule, lset labels.Labels) {
	u := t[rule]
	if u == nil {
		u = &ruleUsage{since: time.Now()}
		t[rule] = u
	}

	u.hasTaken = u.hasTaken || rule.AcceptsFloats(lset)
	u.hasLabel = u.hasLabel || slices.ContainsFunc(rule.Without, lset.Has)
}

// addNative records a series whose native histograms a rule takes.
func (t usageTable) addNative(rule *aggregation.Rule, lset labels.Labels) {
	t.addSeries(rule, lset)
	t[rule].hasTaken = true
}

// DescribeIneffectiveRules returns a sentence for each rule that has matched series on this node,
// but cannot combine any of them.
func (a *Aggregator) DescribeIneffectiveRules() (notes []string) {
	a.mu.Lock()
	defer a.mu.Unlock()

	// The first series of a rule may be exceptions. All have had a sample after this time.
	warmUp := 2*a.settings.Interval + a.settings.Delay

	rules := a.policy.Load().rules
	for i := range rules {
		u := a.usage[&rules[i]]
		switch {
		case u == nil, time.Since(u.since) < warmUp:
		case !u.hasTaken:
			notes = append(notes, fmt.Sprintf(
				"rule %d needs a function, because on at least one node it matches only gauges or other floats "+
					"without a counter's suffix", i+1))
		case !u.hasLabel:
			notes = append(notes, fmt.Sprintf(
				"rule %d saves nothing on at least one node, because none of its series there has the label %s",
				i+1, strings.Join(rules[i].Without, " or ")))
		}
	}
	return notes
}
