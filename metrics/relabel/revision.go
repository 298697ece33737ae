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

// After a change most rules are the ones of before, and what is new concerns few
// series. So the rules that differ are applied to nothing but the labels that
// they look at, with those rules before them that write these:
//
//	before:  same … │ removed │ … same          labels by which it is decided:
//	after:   same … │ added   │ … same          those that removed, added and the
//	           └─ what writes the labels        rules found here read or write
//
// If both ways end in the same the series is what it was, and its source need
// not ask for it again (telemetry.Revision).

// A revisionState is what a Rules knows of its last changes.
type revisionState struct {
	previousEpoch telemetry.Epoch     // of the rules before the last change
	own           *telemetry.Revision // what that concerns; nil: every series

	next, translated *telemetry.Revision // what the next sink said last, and what it means here
}

// Revise tells which series the last change of the rules, or one behind them,
// does not concern.
func (r *Rules) Revise(since telemetry.Epoch) *telemetry.Revision {
	r.mu.RLock()
	rules, next, epoch, state, enriched := r.rules, r.next, r.epoch, r.revisions, r.labels != nil
	r.mu.RUnlock()
	if enriched {
		return nil // the rules see other labels than the source does
	}
	if epoch > since {
		if state.previousEpoch > since || next.Epoch() > since {
			return nil // more than one change, or one behind as well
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
	r.revisions.next, r.revisions.translated = downstream, translated
	return translated
}

// computeRevision returns what becomes of the series behind p when q takes its place,
// or nil if that cannot be told from some labels.
func (p ruleList) computeRevision(q ruleList) *telemetry.Revision {
	head, tail := 0, 0
	for head < min(len(p), len(q)) && p[head].key == q[head].key {
		head++
	}
	for tail < min(len(p), len(q))-head && p[len(p)-1-tail].key == q[len(q)-1-tail].key {
		tail++
	}
	removed, added := p[head:len(p)-tail], q[head:len(q)-tail]
	// Where a labelmap gives several labels one name, the one that was written
	// last wins, even if it was written with the value that it had.
	mapped := slices.ContainsFunc(p[len(p)-tail:], func(r compiledRule) bool { return r.Action == relabel.LabelMap })
	var names []string
	for _, r := range slices.Concat(removed, added) {
		if !r.isBounded() || mapped && !r.onlyDrops() {
			return nil
		}
		names = r.appendNames(names)
	}
	first, names, ok := p[:head].selectWriters(names)
	if !ok {
		return nil
	}
	return newRevision(names, func(lset labels.Labels) bool {
		a, aKept := slices.Concat(first, removed).applyToLabels(lset)
		b, bKept := slices.Concat(first, added).applyToLabels(lset)
		return aKept && bKept && labels.Equal(a, b) // a dropped series would count for the removed rule
	})
}

// translateRevision returns what the revision next of what comes behind p means for the
// series before it, or nil if that cannot be told from some labels.
func (p ruleList) translateRevision(next *telemetry.Revision) *telemetry.Revision {
	first, names, ok := p.selectWriters(next.Names)
	if !ok {
		return nil
	}
	return newRevision(names, func(lset labels.Labels) bool {
		downstream, _ := first.applyToLabels(lset) // it has no rule that drops
		return next.Same(appendValues(nil, next.Names, downstream))
	})
}

// selectWriters returns the rules of p that say what becomes of the labels with these
// names, and the names of all labels that they need for it; false if they may be
// written by a rule whose result has any name. Rules that drop series are left
// out: what is dropped anyway is dropped before and after a change.
func (p ruleList) selectWriters(names []string) (_ ruleList, all []string, ok bool) {
	var part ruleList
	names = slices.Clone(names)
	for _, r := range slices.Backward(p) {
		if r.onlyDrops() || !slices.ContainsFunc(names, r.mayWrite) {
			continue
		}
		switch r.Action {
		case relabel.LabelDrop, relabel.LabelKeep: // do to some labels what they do to all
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

// isBounded reports whether r reads and writes only labels whose names it gives.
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

// groupReference matches what a replacement has in place of text that is not known
// beforehand.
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
	// Each known part must be there, in order; the first and the last at the ends.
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
		if _, rest, ok = strings.Cut(rest, part); !ok {
			return false
		}
	}
	return true
}

// applyToLabels returns what the rules make of lset, and whether they keep it.
func (p ruleList) applyToLabels(lset labels.Labels) (_ labels.Labels, kept bool) {
	b := labels.NewBuilder(lset)
	if !p.apply(b) {
		return labels.EmptyLabels(), false
	}
	return b.Labels(), true
}

// revisionCacheSize is how many texts a revision remembers at most: it is asked for
// every series, within an interval.
const revisionCacheSize = 4096

// newRevision returns the revision by the labels with these names. What same
// says of them is remembered: see memo.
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

// decodeValues returns the labels with these names, and values as a Revision has
// them.
func decodeValues(names []string, values []byte) labels.Labels {
	b := labels.NewScratchBuilder(len(names))
	for _, name := range names {
		val, rest, _ := bytes.Cut(values, []byte{telemetry.EndOfValue})
		if values = rest; len(val) > 0 {
			b.Add(name, string(val))
		}
	}
	b.Sort()
	return b.Labels()
}

// appendValues appends the values that lset has for names, as a Revision wants
// them.
func appendValues(dst []byte, names []string, lset labels.Labels) []byte {
	for _, name := range names {
		dst = append(append(dst, lset.Get(name)...), telemetry.EndOfValue)
	}
	return dst
}
