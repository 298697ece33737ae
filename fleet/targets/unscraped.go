package targets

import (
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

// discoveryTime is how long the targets of a new configuration may need to appear.
const discoveryTime = 15 * time.Second

// unscrapedCache has the state of Local.listUnscraped.
type unscrapedCache struct {
	components poll.Cached[[]string]
	completed  syncs.AtomicTime // the latest change after which all targets have been scraped
}

// listUnscraped returns the components with an owned target that this node, n, has not scraped since it
// changed its configuration or began to serve. A target counts only for two of its intervals, because a
// large fleet always has some that are new.
func (l *Local) listUnscraped(n *fleet.Node) []string {
	changed := slices.MaxFunc([]time.Time{n.Config.Changed, n.From}, time.Time.Compare)
	if n.Config.Changed.IsZero() || l.unscraped.completed.Load().Equal(changed) {
		return nil
	}

	now := l.cfg.Now()
	view := l.cfg.View.Load()
	_, summaryAge := l.summary.Peek(now)

	return l.unscraped.components.GetThrottled(now, poll.CacheTTL, func() []string {
		components := map[string]bool{}
		for t := range l.listSummaries() {
			// The report has the result of a scrape only if the summary has.
			isReported := t.At.After(changed) && now.Sub(t.At.Add(t.Duration)) >= summaryAge
			isDue := now.Sub(changed) < discoveryTime+2*t.Interval
			if !isReported && isDue && isOwnedBy(t, view, l.cfg.Self, now) {
				components[t.Component] = true
			}
		}

		if len(components) == 0 && now.Sub(changed) > discoveryTime {
			l.unscraped.completed.Store(changed)
		}
		return slices.Sorted(maps.Keys(components))
	})
}
