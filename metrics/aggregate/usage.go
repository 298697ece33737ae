package aggregate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// A usageTable has an entry for each rule of the current policy that has matched a local series.
type usageTable map[*aggregation.Rule]*ruleUsage

// A ruleUsage summarises the series that a rule has matched.
type ruleUsage struct {
	since    time.Time // of the first
	hasTaken bool      // one has a type that the rule takes
	unseen   []string  // the labels that the rule removes and none has

	replicaLabel string // of replicaLabels; one has it, and the rule adds up its values
}

// replicaLabels distinguish the Prometheus servers that scrape the same targets. They are the defaults
// of the Prometheus Operator, and of Cortex and Mimir.
var replicaLabels = []string{"prometheus_replica", "__replica__"}

// addSeries records a series that a rule matches.
func (t usageTable) addSeries(rule *aggregation.Rule, lset labels.Labels, isTaken bool) {
	u := t[rule]
	if u == nil {
		u = &ruleUsage{since: time.Now(), unseen: slices.Clone(rule.Without)}
		t[rule] = u
	}

	u.hasTaken = u.hasTaken || isTaken

	addsUp := rule.Function == aggregation.ByName || rule.Function == aggregation.Counter || rule.Function == aggregation.Sum
	for _, name := range u.unseen {
		if addsUp && slices.Contains(replicaLabels, name) && lset.Has(name) {
			u.replicaLabel = name
		}
	}
	u.unseen = slices.DeleteFunc(u.unseen, lset.Has)
}

// DescribeIneffectiveRules returns a sentence for each rule that has matched series on this node,
// but takes none of them, adds up replicas, or names a label that none has.
func (a *Aggregator) DescribeIneffectiveRules() (notes []string) {
	a.mu.Lock()
	defer a.mu.Unlock()

	// The first series of a rule may be exceptions. All have had a sample after this time.
	warmUp := 2*a.settings.Interval + a.settings.Delay

	rules := a.policy.Load().rules.all
	for i := range rules {
		u := a.usage[&rules[i]]
		switch {
		case u == nil, time.Since(u.since) < warmUp:
		case !u.hasTaken:
			notes = append(notes, fmt.Sprintf(
				"rule %d matches no counter on at least one node; gauges need a rule with a function", i+1))
		case u.replicaLabel != "":
			notes = append(notes, fmt.Sprintf(
				"rule %d removes %s, and so counts each value once for every replica; keep that label", i+1, u.replicaLabel))
		case len(u.unseen) > 0:
			notes = append(notes, fmt.Sprintf(
				"rule %d finds no label %s on at least one node; check its spelling", i+1, strings.Join(u.unseen, " or ")))
		}
	}
	return notes
}
