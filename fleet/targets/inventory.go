package targets

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"iter"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// An inventory holds the targets of one node, sorted by component and key. It is immutable once
// built.
type inventory struct {
	sets []targetSet // by component
	load fleet.Load  // only the fields that are derived from targets are set
}

// A targetSet holds the targets of one component.
type targetSet struct {
	component string
	clustered bool
	count     int             // number of all targets, even in a summary
	hash      uint64          // of the keys
	interval  time.Duration   // the shortest scrape interval
	changed   time.Time       // when hash was first seen
	targets   []status.Target // sorted by key, without duplicates
}

// withChangeTimes sets the change time of each set by comparing it with the previous inventory.
func (inv inventory) withChangeTimes(before inventory, now time.Time) inventory {
	for i := range inv.sets {
		s := &inv.sets[i]
		if old := before.findSet(s.component); old != nil && old.hash == s.hash {
			s.changed = old.changed
		} else {
			s.changed = now
		}
	}
	return inv
}

// newInventory groups targets into sets. It sorts the slice in place and retains it.
func newInventory(targets []status.Target) inventory {
	slices.SortFunc(targets, func(a, b status.Target) int {
		return cmp.Or(
			cmp.Compare(a.Component, b.Component),
			fleet.CompareBool(a.Clustered, b.Clustered),
			cmp.Compare(a.Key, b.Key),
		)
	})
	targets = slices.CompactFunc(targets, func(a, b status.Target) bool {
		return a.Component == b.Component && a.Key == b.Key
	})

	var inv inventory
	for from := 0; from < len(targets); {
		first := &targets[from]
		to := from + 1
		for to < len(targets) && targets[to].Component == first.Component && targets[to].Clustered == first.Clustered {
			to++
		}
		inv.sets = append(inv.sets, newTargetSet(targets[from:to:to]))
		from = to
	}
	return inv
}

// newTargetSet returns a set of the sorted targets of one component. A clustered component can also
// have targets that only this node reaches; they form a separate set.
func newTargetSet(targets []status.Target) targetSet {
	s := targetSet{component: targets[0].Component, clustered: targets[0].Clustered, targets: targets}
	for i := range targets {
		s.add(&targets[i])
	}
	return s
}

// add includes a target in the totals of s.
func (s *targetSet) add(t *status.Target) {
	s.count++
	s.hash = uint64(owner.SetDigest(s.hash).Add(t.Key))
	if s.interval == 0 || t.Interval < s.interval {
		s.interval = t.Interval
	}
}

// digest returns the Digest of s.
func (s *targetSet) digest() fleet.Digest {
	return fleet.Digest{
		Component: s.component,
		Count:     s.count,
		Hash:      formatHash(s.hash),
		Clustered: s.clustered,
		Interval:  s.interval,
		Changed:   s.changed,
	}
}

// targetSummaryDigest converts a summary to a Digest.
func targetSummaryDigest(c status.TargetSummary) fleet.Digest {
	return fleet.Digest{
		Component: c.Component,
		Count:     c.Count,
		Hash:      formatHash(uint64(c.Digest)),
		Clustered: c.Clustered,
		Interval:  c.Interval,
		Changed:   c.Changed,
	}
}

// formatHash returns sum in hexadecimal, for display and JSON.
func formatHash(sum uint64) string {
	return hex.EncodeToString(binary.BigEndian.AppendUint64(nil, sum))
}

// findSet returns the set of a component, or nil. If there are two, it returns the clustered one.
func (inv inventory) findSet(component string) *targetSet {
	i, found := slices.BinarySearchFunc(inv.sets, component, func(s targetSet, id string) int {
		return cmp.Compare(s.component, id)
	})
	if !found {
		return nil
	}

	if i+1 < len(inv.sets) && inv.sets[i+1].component == component {
		i++
	}
	return &inv.sets[i]
}

// digests returns the digests of all sets.
func (inv inventory) digests() []fleet.Digest {
	list := make([]fleet.Digest, len(inv.sets))
	for i := range inv.sets {
		list[i] = inv.sets[i].digest()
	}
	return list
}

// allTargets yields the targets of all sets.
func (inv inventory) allTargets(yield func(*status.Target) bool) {
	for _, s := range inv.sets {
		for i := range s.targets {
			if !yield(&s.targets[i]) {
				return
			}
		}
	}
}

// isOwnedBy reports whether the node self serves the next slot of t according to view.
func isOwnedBy(t *status.Target, view owner.View, self string, now time.Time) bool {
	return !t.Clustered || isOwnedAt(t, view, self, NextSlot(t, now))
}

// isOwnedAt reports whether the node self owns t at the given time according to view.
func isOwnedAt(t *status.Target, view owner.View, self string, at time.Time) bool {
	if !t.Clustered {
		return true
	}
	m, ok := t.Owner(view, at)
	return ok && m.Name == self && !m.Peer
}

// NextSlot returns the next slot of t after now.
func NextSlot(t *status.Target, now time.Time) time.Time {
	if t.Interval <= 0 {
		return now
	}
	return owner.NextSlot(t.Key, t.Interval, now)
}

// wasScrapedRecently reports whether this node has scraped t within its last two intervals.
func wasScrapedRecently(t *status.Target, now time.Time) bool {
	return !t.At.IsZero() && now.Sub(t.At) <= 2*t.Interval
}

// measureLoad adds up the load that targets put on this node, and updates their outages.
func (l *Local) measureLoad(targets iter.Seq[*status.Target]) (load fleet.Load) {
	view := l.cfg.View.Load()
	now := l.cfg.Now()
	scan := outageScan{self: l.cfg.Self, view: view, now: now, before: l.outages.snapshot()}
	scan.superseded = map[rowKey]time.Time{}

	for t := range targets {
		load.Known++
		isOwned := isOwnedBy(t, view, l.cfg.Self, now)
		if isOwned {
			load.Owned++
		}

		scan.add(t)
		if !wasScrapedRecently(t, now) || t.Interval <= 0 {
			continue
		}

		addServed(&load, t)
		if t.Clustered && isOwned {
			load.Traffic.Add(view.Distance(l.cfg.Self, t.Place), float64(t.WireBytes)/t.Interval.Seconds())
		}
	}

	l.outages.recordRecoveries(scan.recoveries, now)
	load.Failing = l.outages.updateOwned(&scan)
	if l.cfg.Scrapes != nil {
		l.outages.resolveStartTimes(l.cfg.Scrapes)
	}
	load.FailingSince = l.outages.findOldestStart()
	return load
}

// addServed adds a target that the node scrapes to l. Its interval must be positive.
func addServed(l *fleet.Load, t *status.Target) {
	l.Served++
	if t.Health == status.Down {
		l.Down++
	}

	l.Series += t.Samples
	l.SamplesPerSecond += float64(t.Samples) / t.Interval.Seconds()
	l.BytesPerSecond += float64(t.Bytes) / t.Interval.Seconds()
}

// copyLoadTo sets the fields of l that are derived from targets.
func (inv *inventory) copyLoadTo(l *fleet.Load) {
	l.Known = inv.load.Known
	l.Owned = inv.load.Owned
	l.Served = inv.load.Served
	l.Down = inv.load.Down
	l.Failing = inv.load.Failing
	l.FailingSince = inv.load.FailingSince

	l.Series = inv.load.Series
	l.SamplesPerSecond = inv.load.SamplesPerSecond
	l.BytesPerSecond = inv.load.BytesPerSecond
	l.Traffic = inv.load.Traffic
}

// HashView returns a hash of the current and announced ownership, by which nodes compare their Views.
func HashView(view owner.View, now time.Time) string { return formatHash(view.Digest(now)) }
