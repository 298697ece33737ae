package plan

import (
	"fmt"
	"maps"
	"slices"

	"github.com/divvy-collector/divvy/try/rules"
)

// listReturning names the changes that let series through which are not sent now. They have no units,
// because they drop nothing.
func (p *Plan) listReturning(before, after graph) {
	remaining := map[string]bool{}
	for _, c := range after {
		for _, rule := range slices.Concat(c.Rules...) {
			remaining[c.ID+rule.Line()] = true
		}
	}

	for _, id := range slices.Sorted(maps.Keys(before)) {
		old := before[id]
		if c := after[id]; c != nil {
			p.checkRaisedLimits(old, c)
		}

		if len(old.Rules) == 0 {
			continue
		}

		successor := p.findSuccessor(id)
		isRemovedFilter := func(rule *rules.Rule) bool {
			compiled, err := rule.Compile()
			remains := remaining[id+rule.Line()] || remaining[successor+rule.Line()]
			return err == nil && isFilter(compiled) && !remains
		}
		if slices.ContainsFunc(slices.Concat(old.Rules...), isRemovedFilter) {
			p.addUncomputed(id, nil, "%s: series that a removed or changed rule drops now may return. "+
				"Their number is not known; divvy fleet top %s shows the dropped samples.", id, id)
		}
	}
}

func (p *Plan) checkRaisedLimits(old, c *Component) {
	if isRaised(old.Limits.Series, c.Limits.Series) {
		bound := ""
		if c.Limits.Series > 0 {
			bound = fmt.Sprintf(", about %d at most for each target", c.Limits.Series-old.Limits.Series)
		}
		p.addUncomputed(c.ID, nil, "%s: series that series_limit cuts now will return%s. "+
			"Their number is not known; divvy fleet top %s shows the lost samples.", c.ID, bound, c.ID)
	}

	if isRaised(old.Limits.Samples, c.Limits.Samples) {
		p.addUncomputed(c.ID, nil, "%s: the series of targets that exceed sample_limit now may return. "+
			"Their number is not known; divvy fleet targets shows these targets.", c.ID)
	}
}

// isRaised reports whether a limit is higher or removed.
func isRaised(old, limit uint) bool { return old > 0 && (limit == 0 || limit > old) }
