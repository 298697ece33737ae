package pipeline

import (
	"maps"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// LastChange returns the time of the last load that changed a component.
func (p *Pipeline) LastChange() time.Time {
	p.store.mu.Lock()
	defer p.store.mu.Unlock()
	return p.store.changed
}

// ListFlows returns the rates of all components that pass items. It is not nil.
func (p *Pipeline) ListFlows() []accounting.Flow {
	changed := p.LastChange()
	list := []accounting.Flow{}
	for id, ledger := range p.store.listLedgers("") {
		if ledger.Role().PassesItems() {
			list = append(list, ledger.ListFlows(id, changed)...)
		}
	}
	return list
}

// recordChange stores the time of a requested load that differs from the tree old. A periodic reload,
// or the changing items of a foreach, must not keep the flows from settling.
func (st *store) recordChange(s *stage, old *tree) {
	if !s.readsFiles {
		return
	}
	if old != nil && len(s.updates) == 0 && maps.Equal(old.fingerprints(), s.tree.fingerprints()) {
		return
	}

	st.mu.Lock()
	defer st.mu.Unlock()
	st.changed = time.Now()
}

// recordLedgers adds a reading to the history of each ledger.
func (st *store) recordLedgers(now time.Time) {
	ledgers := maps.Collect(st.listLedgers(""))

	intervals := map[string]time.Duration{}
	var longest time.Duration
	for id := range ledgers {
		if lister, ok := st.findComponentAs[component.Lister](id); ok {
			intervals[id] = lister.TargetSummary().Interval
			longest = max(longest, intervals[id])
		}
	}

	for id, ledger := range ledgers {
		interval := intervals[id]
		if !ledger.Role().IsSource() { // any scrape may forward to it
			interval = min(longest, accounting.MaxStep)
		}

		ledger.SetInterval(interval)
		ledger.Record(now)
	}
}
