package lines

import (
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"
)

// A key has the properties in which the lines of a pair must agree.
type key struct {
	tenant, content  string
	stream, metadata uint64
	time             int64
}

func keyOfContent(e *entry) key { return key{content: e.content} }
func keyOfStream(e *entry) key  { return key{tenant: e.Tenant, stream: e.Labels.Hash()} }

func keyInStream(e *entry) key {
	return key{tenant: e.Tenant, stream: e.Labels.Hash(), content: e.content}
}

func keyWithMetadata(e *entry) key {
	k := keyInStream(e)
	k.metadata = e.Metadata.Hash()
	return k
}

func keyWithTime(e *entry) key {
	k := keyWithMetadata(e)
	k.time = e.Time
	return k
}

// pairLines pairs the entries, which are in the order of reading, from the closest match to the loosest.
func pairLines(entries []*entry, period span) {
	forEachGroup(entries, keyWithTime, pairAnchors)
	forEachGroup(entries, keyWithMetadata, func(our, their []*entry) {
		if len(our) == 1 && len(their) == 1 {
			pairAnchors(our, their)
		}
	})

	for _, source := range groupBySource(entries) {
		markEdges(source, period)
	}

	for _, stream := range groupBy(entries, keyOfStream) {
		pairBetweenAnchors(stream)
	}
	forEachGroup(filter(entries, func(e *entry) bool { return !e.isSurplus }), keyWithMetadata, pairRepeated)
	excuseSharedLines(entries)

	forEachGroup(entries, keyInStream, pairChanged)
	forEachGroup(entries, keyOfContent, pairChanged)
	forEachGroup(entries, keyOfStream, pairSimilar)
	for _, stream := range groupBy(entries, keyOfStream) {
		markRetimed(stream)
	}
}

// forEachGroup calls pair with the unpaired lines of each key.
func forEachGroup(entries []*entry, keyOf func(*entry) key, pair func(our, their []*entry)) {
	for _, group := range groupBy(filter(entries, isUnpaired), keyOf) {
		var sides [2][]*entry
		for _, e := range group {
			sides[e.side] = append(sides[e.side], e)
		}
		pair(sides[ours], sides[theirs])
	}
}

func isUnpaired(e *entry) bool { return e.partner == nil }

func isInnerAnchor(e *entry) bool { return e.side == ours && e.isAnchor && e.isInner }

func link(a, b *entry) { a.partner, b.partner = b, a }

func pairAnchors(our, their []*entry) {
	for i := range min(len(our), len(their)) {
		link(our[i], their[i])
		our[i].isAnchor, their[i].isAnchor = true, true
	}
}

// pairRepeated pairs equal lines by their number, and leaves a surplus at the edges if it can.
func pairRepeated(our, their []*entry) {
	our, their = putDecidedFirst(our), putDecidedFirst(their)
	for i := range min(len(our), len(their)) {
		link(our[i], their[i])
	}
}

// pairBetweenAnchors counts the repeated texts of a stream exactly. If both sides have its anchors in the
// same order, they have read the same lines between the first and the last.
func pairBetweenAnchors(stream []*entry) {
	const minAnchors = 5 // fewer may be in order by chance
	anchors := filter(stream, isInnerAnchor)
	hasGap := slices.ContainsFunc(stream, func(e *entry) bool { return e.hasGap })

	// Only the lines of one file have a fixed order.
	if len(anchors) < minAnchors || hasGap || !stream[0].Labels.Has("filename") {
		return
	}

	var between [2]span
	for _, e := range anchors {
		if e.Time <= between[ours].last || e.partner.Time <= between[theirs].last {
			return
		}
		between[ours].include(e.Time)
		between[theirs].include(e.partner.Time)
	}

	// A line with the time of an end may lie on either side of it.
	inside := filter(stream, func(e *entry) bool { return isUnpaired(e) && between[e.side].contains(e.Time) })
	if slices.ContainsFunc(inside, func(e *entry) bool { return !between[e.side].widen(-1).contains(e.Time) }) {
		return
	}

	forEachGroup(inside, keyWithMetadata, pairRepeated)
	for _, e := range inside {
		e.isSurplus = isUnpaired(e)
	}
}

func putDecidedFirst(entries []*entry) []*entry {
	decided := filter(entries, func(e *entry) bool { return e.isDecided })
	return append(decided, filter(entries, func(e *entry) bool { return !e.isDecided })...)
}

// excuseSharedLines allows for a receiver without tenants, which returns each line for all of them.
func excuseSharedLines(entries []*entry) {
	their := filter(entries, func(e *entry) bool { return e.side == theirs })
	keyOf := func(e *entry) key { return key{content: e.content, stream: e.Labels.Hash(), time: e.Time} }

	for _, copies := range groupBy(their, keyOf) {
		paired := slices.IndexFunc(copies, func(e *entry) bool { return !isUnpaired(e) })
		for _, e := range copies {
			if paired >= 0 && isUnpaired(e) && e.Tenant != copies[paired].Tenant {
				e.isInner, e.isDecided = false, false
			}
		}
	}
}

// pairChanged pairs lines with the same text. Two lines at edges may share a text by chance, so they
// need more evidence.
func pairChanged(our, their []*entry) {
	isUnique := len(our) == 1 && len(their) == 1
	our, their = putDecidedFirst(our), putDecidedFirst(their)

	for i := range min(len(our), len(their)) {
		a, b := our[i], their[i]
		if (a.isSurplus || b.isSurplus) && keyWithMetadata(a) == keyWithMetadata(b) {
			continue
		}

		isSameLine := isUnique && a.isInner && b.isInner && !hasOtherSource(a.Labels, b.Labels)
		if a.isDecided || b.isDecided || isSameLine {
			link(a, b)
		}
	}
}

func hasOtherSource(a, b labels.Labels) bool {
	return slices.ContainsFunc(findChangedNames(a, b), func(name string) bool {
		return a.Has(name) && b.Has(name) && sourceLabel.MatchString(name)
	})
}

// pairSimilar pairs lines of one stream that were read at the same time, and share much of their text.
func pairSimilar(our, their []*entry) {
	const maxCandidates = 200 // keeps the work linear

	for _, a := range our {
		for len(their) > 0 && (!isUnpaired(their[0]) || their[0].seen < a.seen-margin) {
			their = their[1:]
		}

		var best *entry
		bestBytes := 0
		for _, b := range their[:min(len(their), maxCandidates)] {
			isCandidate := isUnpaired(b) && b.seen < a.seen+margin && a.content != b.content
			shared := countSharedBytes(a.content, b.content)
			isSimilar := 2*shared >= min(len(a.content), len(b.content))
			if isCandidate && isSimilar && shared > bestBytes {
				best, bestBytes = b, shared
			}
		}

		if best != nil && (a.isDecided || best.isDecided) {
			link(a, best)
		}
	}
}

// countSharedBytes returns the length of the common prefix and suffix.
func countSharedBytes(a, b string) int {
	prefix, suffix := measurePrefix(a, b), 0
	for prefix+suffix < min(len(a), len(b)) && a[len(a)-1-suffix] == b[len(b)-1-suffix] {
		suffix++
	}
	return prefix + suffix
}

func measurePrefix(a, b string) (n int) {
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return n
}

// markRetimed finds the pairs of a stream whose times differ, and are not both times of reading.
func markRetimed(stream []*entry) {
	anchors := filter(stream, isInnerAnchor)
	hasOtherPrecision := haveOtherPrecision(anchors)
	suspects := filter(anchors, func(e *entry) bool {
		offset := distance(e.Time, e.partner.Time)
		isDistant := offset > discoveryLag && distance(e.Time, e.seen) > discoveryLag
		hasRoundTime := isRound(e.Time) || isRound(e.partner.Time)
		isParsed := isDistant || hasRoundTime || hasOtherPrecision
		return isParsed && offset > maxTiebreak
	})

	// One time of reading in a thousand is round by chance, and a whole batch may share it.
	ourTimes := groupBy(suspects, func(e *entry) int64 { return e.Time / maxTiebreak })
	theirTimes := groupBy(suspects, func(e *entry) int64 { return e.partner.Time / maxTiebreak })
	if min(len(ourTimes), len(theirTimes)) >= 3 && 10*len(suspects) >= len(anchors) {
		for _, e := range suspects {
			e.isRetimed = true
		}
	}
}

// haveOtherPrecision reports whether only one side has times in whole microseconds. The clocks of some virtual
// machines have steps of 100 ns, so a few such times prove nothing.
func haveOtherPrecision(anchors []*entry) bool {
	const minAnchors = 10
	our := len(filter(anchors, func(e *entry) bool { return e.Time%1000 == 0 }))
	their := len(filter(anchors, func(e *entry) bool { return e.partner.Time%1000 == 0 }))
	return len(anchors) >= minAnchors && max(our, their) == len(anchors) && 2*min(our, their) < len(anchors)
}

// maxTiebreak allows for the nanoseconds that collectors add to make equal times distinct.
const maxTiebreak = int64(100 * time.Microsecond)

// isRound reports whether a time has whole milliseconds, as most times in log lines do.
func isRound(ns int64) bool { return time.Duration(ns)%time.Millisecond < time.Microsecond }

func distance(a, b int64) int64 { return max(a-b, b-a) }
