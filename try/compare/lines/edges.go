package lines

import (
	"time"

	"github.com/prometheus/prometheus/model/labels"
)

const (
	// jitter is the usual time between two collectors' readings of a line.
	jitter = int64(time.Second)
	// margin also allows for the start of sources, and for batching.
	margin = int64(3 * time.Second)
	// discoveryLag is the time in which a collector finds a new file: a sync_period of 10 s, and reading.
	discoveryLag = int64(12 * time.Second)
)

// groupBySource groups entries by their file or container, which may have several streams.
func groupBySource(entries []*entry) [][]*entry {
	sources := map[uint64]string{}
	return groupBy(entries, func(e *entry) string {
		stream := e.Labels.Hash()
		if _, ok := sources[stream]; !ok {
			source := e.job()
			e.Labels.Range(func(l labels.Label) {
				if sourceLabel.MatchString(l.Name) {
					source += "\x00" + l.Value
				}
			})
			sources[stream] = source
		}
		return sources[stream]
	})
}

// A life describes when each side has read one source.
type life struct {
	period         span
	lines, anchors [2]span
	counts         [2]int
}

// markEdges decides which lines of a source must have a counterpart. The anchors are already paired.
func markEdges(source []*entry, period span) {
	// Parsed times precede the reading by a delay, which may be hours with a wrong time zone.
	var delay span
	for _, e := range source {
		hasParsedTime := e.side == ours && e.isAnchor && e.Time == e.partner.Time
		if hasParsedTime && e.seen >= period.first+margin {
			delay.include(e.seen - e.Time)
		}
	}

	l := life{period: period}
	for _, e := range source {
		if e.side == theirs {
			e.seen = e.Time + delay.first
		}
		l.counts[e.side]++
		l.lines[e.side].include(e.seen)
		if e.isAnchor {
			l.anchors[e.side].include(e.seen)
		}
	}

	inner := period.widen(-margin)
	for _, e := range source {
		// Longer delays come from replays, and say nothing about the last lines.
		spread := min(delay.last-delay.first, int64(time.Minute))
		mayFollowTrial := e.side == theirs && e.seen+spread > period.last-jitter

		e.isInner = inner.contains(e.seen) && !e.hasGap && !mayFollowTrial
		e.isDecided = e.isInner && !l.isAtEdge(e)
	}
}

// isAtEdge reports whether the appearance or removal of the source can have hidden e from the other side.
func (l life) isAtEdge(e *entry) bool {
	own, other := l.lines[e.side], l.lines[1-e.side]
	anchors := l.anchors[e.side]
	inner := l.period.widen(-margin)

	if other.isEmpty() || other.first > inner.last {
		isPermanent := own.first < l.period.first+jitter && own.last > inner.last
		return !isPermanent && min(own.last, l.period.last)-own.first < discoveryLag
	}

	isRewritten := anchors.isEmpty() && l.counts[ours] == l.counts[theirs]
	if isRewritten || (anchors.first < e.seen && e.seen < anchors.last) {
		return false
	}

	// If one side lags, the order of the lines shows that the other has read e at an edge of the period.
	precedesPeriod := e.seen <= anchors.first && l.anchors[1-e.side].first < inner.first
	followsPeriod := e.seen >= anchors.last && l.anchors[1-e.side].last > inner.last
	if precedesPeriod || followsPeriod {
		return true
	}

	isReplayed := e.side == ours && own.first < inner.first && e.seen <= anchors.first
	isAtStart := e.seen < max(own.first, other.first)+jitter && e.seen < own.first+discoveryLag
	isAtEnd := e.seen > min(own.last, other.last)-jitter && e.seen > own.last-margin
	return isReplayed || isAtStart || isAtEnd
}
