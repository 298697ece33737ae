package scrapecache

import (
	"fmt"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/telemetry"
)

// maxCollisionBytes bounds the labels that the search for a collision retains.
const maxCollisionBytes = 8 << 20

// A Collision explains why a page has duplicate samples.
type Collision struct {
	Reason string
	Ledger *accounting.Ledger // of the component whose rule is the cause; nil: the scrape's own

	epoch telemetry.Epoch
}

// A ruleLister is a sink that relabels series.
type ruleLister interface {
	ListRules() ([]*relabel.Config, *accounting.Ledger)
}

// A namedRule is a relabelling rule on the path of a series.
type namedRule struct {
	*relabel.Config
	name   string
	ledger *accounting.Ledger
}

// explainDuplicates sets r.Collision after a commit. It parses the page again only when the duplicates
// begin or the rules change.
func (v *Visit) explainDuplicates(body []byte, r *Result) {
	m := v.Memory
	switch {
	case r.Duplicates == 0 || r.Ended:
		m.collision = nil
	case m.collision == nil || m.collision.epoch != m.epoch:
		m.collision = v.findCollision(body, r.Refused)
		m.collision.epoch = m.epoch
	}
	r.Collision = m.collision
}

// findCollision describes the first collision of a page. example is one of its duplicates.
func (v *Visit) findCollision(body []byte, example string) *Collision {
	var rules []namedRule
	if i := slices.IndexFunc(v.Memory.entries, func(e entry) bool { return e.flags&alias != 0 }); i >= 0 {
		rules = listRulesOnPath(v.Sink, v.Memory.entries[i].handle)
	}

	target := v.Target.Shown
	a, b, found := v.findCollidingPair(body, rules)
	if !found {
		const format = "several series of %s get the same labels, for example from a write_relabel_config: %.200s"
		return &Collision{Reason: fmt.Sprintf(format, target, example)}
	}

	// The shortest prefix of the rules that makes the two series equal ends with the cause.
	n := 0
	for n < len(rules) && !labels.Equal(v.applyRules(a, rules[:n]), v.applyRules(b, rules[:n])) {
		n++
	}
	if n == 0 {
		return &Collision{Reason: fmt.Sprintf("%s exposes several series with the same labels: %.200s", target, formatExposed(a))}
	}

	rule := rules[n-1]
	const format = "%s gives several series the same labels, such as %.200s and %.200s of %s"
	return &Collision{Reason: fmt.Sprintf(format, rule.name, formatExposed(a), formatExposed(b), target), Ledger: rule.ledger}
}

// listRulesOnPath returns the rules that the series with a handle passes. It follows only one branch,
// because series with equal handles are equal in all branches.
func listRulesOnPath(sink telemetry.Sink, h telemetry.Handle) (list []namedRule) {
	if lister, ok := sink.(ruleLister); ok {
		rules, ledger := lister.ListRules()
		for i, name := range accounting.NameRules(rules) {
			list = append(list, namedRule{rules[i], name, ledger})
		}
	}

	var rest []namedRule
	if router, ok := sink.(telemetry.RenameRouter); ok {
		router.Route(h, func(next telemetry.Sink, h telemetry.Handle) {
			if rest == nil && h != telemetry.Dropped {
				rest = listRulesOnPath(next, h)
			}
		})
	}
	return append(list, rest...)
}

// findCollidingPair returns the first two series of a page that are equal after the rules.
func (v *Visit) findCollidingPair(body []byte, rules []namedRule) (a, b telemetry.Labels, found bool) {
	seen := map[uint64]telemetry.Labels{} // by the hash after the rules
	size := uint64(0)
	for lset := range v.listExposed(body, maxRereadTime) {
		if size >= maxCollisionBytes {
			break
		}

		after := v.applyRules(lset, rules)
		if after.IsEmpty() {
			continue
		}

		if earlier, ok := seen[after.Hash()]; ok {
			return earlier, lset, true
		}
		seen[after.Hash()] = lset
		size += lset.ByteSize()
	}
	return a, b, false
}

// applyRules returns the labels of an exposed series after the rules. They are empty if it is dropped.
func (v *Visit) applyRules(lset telemetry.Labels, rules []namedRule) telemetry.Labels {
	b := labels.NewBuilder(v.Target.addLabels(lset, v.Rules.HonorLabels))
	for _, r := range rules {
		if !relabel.ProcessBuilder(b, r.Config) {
			return labels.EmptyLabels()
		}
	}
	return b.Labels()
}

func formatExposed(lset telemetry.Labels) string {
	return lset.Get(model.MetricNameLabel) + labels.NewBuilder(lset).Del(model.MetricNameLabel).Labels().String()
}
