package accounting

import (
	"cmp"
	"time"
)

// A Share has the items of a component since the last reload, or since its start. The shares of all
// nodes show whether a finding of one node holds for the fleet.
type Share struct {
	Component string `json:"component"`
	Unit      Unit   `json:"unit"`
	Dropped   int64  `json:"dropped,omitempty"`
	Total     int64  `json:"total"` // 0: the component has had items, but none since a reload that was just now

	Span time.Duration `json:"span,omitempty"` // in which the items were counted
}

// ListShares returns a Share for each unit of data that the component with the given ID receives.
func (l *Ledger) ListShares(id string, now time.Time) (list []Share) {
	l.mu.Lock()
	defer l.mu.Unlock()

	span := now.Sub(cmp.Or(l.reloaded, l.started))
	for _, a := range l.totals {
		c := a.countSinceReload()
		total := max(c.In()-c.Merged, c.Dropped)
		hasEnded := a.isAwaitingItems(now) && now.Sub(a.expected) > settleTime
		isIdle := total == 0 && (span >= RecordEvery || a.count().In() == 0)
		if !a.unit.IsData() || a.unit == Targets || isIdle || hasEnded {
			continue
		}
		list = append(list, Share{Component: id, Unit: a.unit, Dropped: c.Dropped, Total: total, Span: span})
	}
	return list
}

// KeepsNearlyNothing reports whether a DropsAll finding is about nearly all items.
func (f Finding) KeepsNearlyNothing() bool { return f.computeKeptShare() < maxKeptShare }

// IsSteepDrop reports whether the counts of a DropsAll finding, which may be sums over several
// nodes, are a problem.
func (f Finding) IsSteepDrop() bool {
	return isSteepDrop(f.Unit, f.computeKeptShare(), 1-f.ShareBefore)
}

func (f Finding) computeKeptShare() float64 { return 1 - float64(f.Count)/float64(max(f.Total, 1)) }

// isSteepDrop reports whether the kept share has fallen far enough to be a problem.
func isSteepDrop(unit Unit, kept, keptBefore float64) bool {
	isNearlyAll := kept < maxKeptShare || unit == Samples // series such as up usually remain
	return isNearlyAll && kept*minKeptFactor < keptBefore
}
