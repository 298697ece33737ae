package relabel

import (
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/telemetry"
)

// FindDrop implements accounting.DropFinder. Rules without a ledger belong to their caller.
func (r *Rules) FindDrop(lset telemetry.Labels) accounting.Drop {
	r.mu.RLock()
	enriched := r.labels
	rules := r.rules
	next := r.next
	r.mu.RUnlock()

	if enriched != nil {
		lset, _ = enriched.Labels(lset)
	}

	b := r.builders.Get().(*labels.Builder)
	defer r.builders.Put(b)
	b.Reset(lset)

	d := dropCounter{rules: r}
	if i := slices.IndexFunc(rules, func(rule compiledRule) bool { return !rule.apply(b) }); i >= 0 {
		d.key = rules[i].key
	} else if after := b.Labels(); !after.IsEmpty() {
		d.next = accounting.FindDrop(next, after)
	}

	if r.flow.Ledger() == nil {
		return d.next
	}
	return d
}

// A dropCounter counts the samples of a series that is dropped by a Rules or downstream of it.
type dropCounter struct {
	rules *Rules
	key   string          // of the rule that drops it, which a reload may move
	next  accounting.Drop // nil: the series is dropped here
}

func (d dropCounter) Count(samples int) {
	d.rules.mu.RLock()
	rules := d.rules.rules
	steps := d.rules.steps
	d.rules.mu.RUnlock()

	if d.next == nil {
		steps.AddDropped(slices.IndexFunc(rules, func(r compiledRule) bool { return r.key == d.key }), samples)
		return
	}

	steps.AddForwarded(samples, nil)
	d.next.Count(samples)
}
