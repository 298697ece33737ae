package relabel

import (
	"bytes"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry"
)

// A change usually leaves most rules as they were and affects few series. So the rules that differ
// are evaluated only on the labels that they use, together with the earlier rules that write these
// labels:
//
//	before:  same … │ removed │ … same          the labels that matter are
//	after:   same … │ added   │ … same          read or written by the removed,
//	           └─ writers of the labels         added and writer rules
//
// If the old and new rules give the same result, the series is unaffected, and its source need not
// resolve it again (see telemetry.Revision).

// A revisionState describes the latest changes of a Rules and its next sink.
type revisionState struct {
	previousEpoch telemetry.Epoch     // of the rules before the last change
	own           *telemetry.Revision // of the last change; nil: it affects every series

	next, translated *telemetry.Revision // the next sink's latest revision, and its translation
}

// Revise implements telemetry.Reviser for one change, either of these rules or downstream.
func (r *Rules) Revise(since telemetry.Epoch) *telemetry.Revision {
	r.mu.RLock()
	rules := r.rules
	next := r.next
	epoch := r.epoch
	state := r.revisions
	enriched := r.labels != nil
	r.mu.RUnlock()

	if enriched {
		return nil // the input of the rules differs from the source's labels
	}

	if epoch > since {
		if state.previousEpoch > since || next.Epoch() > since {
			return nil // more than one change, or another one downstream
		}
		return state.own
	}

	downstream := telemetry.Revise(next, since)
	switch downstream {
	case nil:
		return nil
	case state.next:
		return state.translated
	}

	translated := rules.translateRevision(downstream)

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.epoch != epoch {
		return nil // the rules have just changed, too
	}
	r.revisions.next = downstream
	r.revisions.translated = translated
	return translated
}

// computeRevision returns the revision for replacing these rules with q, or nil if no fixed set of
// labels determines it.
func (l ruleList) computeRevision(q ruleList) *telemetry.Revision {
	head := 0
	for head < min(len(l), len(q)) && l[head].key == q[head].key {
		head++
	}
	tail := 0
	for tail < min(len(l), len(q))-head && l[len(l)-1-tail].key == q[len(q)-1-tail].key {
		tail++
	}
	removed := l[head : len(l)-tail]
	added := q[head : len(q)-tail]

	// Where a labelmap gives several labels one name, the one that was written
	// last wins, even if it was written with the value that it had.
	mapped := slices.ContainsFunc(l[len(l)-tail:], func(r compiledRule) bool { return r.Action == relabel.LabelMap })
	var names []string
	for _, r := range slices.Concat(removed, added) {
		mayChangeMapping := mapped && !r.onlyDrops()
		if !r.isBounded() || mayChangeMapping {
			return nil
		}
		names = r.appendNames(names)
	}

	first, names, ok := l[:head].selectWriters(names)
	if !ok {
		return nil
	}

	return newRevision(names, func(lset labels.Labels) bool {
		a, aKept := slices.Concat(first, removed).applyToLabels(lset)
		b, bKept := slices.Concat(first, added).applyToLabels(lset)
		return aKept && bKept && labels.Equal(a, b) // a dropped series would count for the removed rule
	})
}

// translateRevision converts next, a revision of the downstream sink, to one for the series before
// these rules. It returns nil if no fixed set of labels determines it.
func (l ruleList) translateRevision(next *telemetry.Revision) *telemetry.Revision {
	first, names, ok := l.selectWriters(next.Names)
	if !ok {
		return nil
	}

	return newRevision(names, func(lset labels.Labels) bool {
		downstream, _ := first.applyToLabels(lset) // it has no rule that drops
		return next.Same(appendValues(nil, next.Names, downstream))
	})
}

// selectWriters returns the rules that determine the named labels, and the names of all labels that
// these rules need. It returns false if a rule with a variable target name may write one of them.
// Rules that only drop are omitted, because they drop the same series before and after a change.
func (l ruleList) selectWriters(names []string) (_ ruleList, all []string, ok bool) {
	var part ruleList
	names = slices.Clone(names)
	for _, r := range slices.Backward(l) {
		if r.onlyDrops() || !slices.ContainsFunc(names, r.mayWrite) {
			continue
		}

		switch r.Action {
		case relabel.LabelDrop, relabel.LabelKeep: // these treat each label independently
		default:
			if !r.isBounded() {
				return nil, nil, false
			}
			names = r.appendNames(names)
		}
		part = append(part, r)
	}

	slices.Reverse(part)
	return part, names, true
}

// onlyDrops reports whether r writes no label.
func (r compiledRule) onlyDrops() bool {
	switch r.Action {
	case relabel.Keep, relabel.Drop, relabel.KeepEqual, relabel.DropEqual:
		return true
	}
	return false
}

// isBounded reports whether r reads and writes only labels with fixed names.
func (r compiledRule) isBounded() bool {
	switch r.Action {
	case relabel.LabelMap, relabel.LabelDrop, relabel.LabelKeep:
		return false
	}
	return !strings.Contains(r.TargetLabel, "$")
}

// appendNames adds the names of the labels that r, which is bounded, reads and
// writes.
func (r compiledRule) appendNames(names []string) []string {
	all := r.SourceLabels
	if r.Action != relabel.Keep && r.Action != relabel.Drop {
		all = append(slices.Clone(all), model.LabelName(r.TargetLabel))
	}

	for _, name := range all {
		if !slices.Contains(names, string(name)) {
			names = append(names, string(name))
		}
	}
	return names
}

// groupReference matches a reference to a capture group in a replacement.
var groupReference = regexp.MustCompile(`\$(\$|[\pL\pN_]+|\{[^}]*\})?`)

// mayWrite reports whether r may change or remove a label with this name.
func (r compiledRule) mayWrite(name string) bool {
	template := r.TargetLabel
	switch r.Action {
	case relabel.LabelDrop, relabel.LabelKeep:
		return r.matchCached([]byte(name)).matches == (r.Action == relabel.LabelDrop)
	case relabel.LabelMap:
		template = r.Replacement
	}

	// The name must contain the literal parts in order, with the first and last at its ends.
	parts := groupReference.Split(template, -1)
	if len(parts) == 1 {
		return template == name
	}

	last := len(parts) - 1
	rest, ok := strings.CutPrefix(name, parts[0])
	if !ok || !strings.HasSuffix(rest, parts[last]) {
		return false
	}

	for _, part := range parts[1:last] {
		_, rest, ok = strings.Cut(rest, part)
		if !ok {
			return false
		}
	}
	return true
}

// applyToLabels returns lset after the rules, and whether they keep it.
func (l ruleList) applyToLabels(lset labels.Labels) (_ labels.Labels, kept bool) {
	b := labels.NewBuilder(lset)
	if !l.apply(b) {
		return labels.EmptyLabels(), false
	}
	return b.Labels(), true
}

// revisionCacheSize is the number of buckets in the cache of a revision, which is queried for every
// series within one interval.
const revisionCacheSize = 4096

// newRevision returns a revision that depends on the named labels and caches the results of same.
func newRevision(names []string, same func(labels.Labels) bool) *telemetry.Revision {
	m := newMatchCache(revisionCacheSize)
	return &telemetry.Revision{Names: names, Same: func(values []byte) bool {
		bucket := m.findBucket(values)
		if v := bucket.Load(); v != nil && v.text == string(values) {
			return v.matches
		}

		v := &matchResult{text: string(values)}
		v.matches = same(decodeValues(names, values))
		if len(values) <= maxCachedTextBytes {
			bucket.Store(v)
		}
		return v.matches
	}}
}

// decodeValues is the inverse of appendValues.
func decodeValues(names []string, values []byte) labels.Labels {
	b := labels.NewScratchBuilder(len(names))
	for _, name := range names {
		val, rest, _ := bytes.Cut(values, []byte{telemetry.EndOfValue})
		values = rest
		if len(val) > 0 {
			b.Add(name, string(val))
		}
	}

	b.Sort()
	return b.Labels()
}

// appendValues appends the values of the named labels in the format of Revision.Same.
func appendValues(dst []byte, names []string, lset labels.Labels) []byte {
	for _, name := range names {
		dst = append(append(dst, lset.Get(name)...), telemetry.EndOfValue)
	}
	return dst
}
