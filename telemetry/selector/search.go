package selector

import (
	"strings"

	"github.com/prometheus/prometheus/model/labels"
)

// ParseSearch returns the predicate for a search of targets, which is a selector or a list of words. It
// returns nil for an empty or invalid search.
func ParseSearch(text string) func(labels.Labels) bool {
	text = strings.TrimSpace(text)
	if text == "" {
		return nil
	}
	if !Like(text) {
		return func(set labels.Labels) bool { return Mentions(set, text) }
	}

	list, err := ParseForTargets(text)
	if err != nil || len(list) == 0 {
		return nil
	}
	return list.Matches
}

// Mentions reports whether each word of text is part of a label's value, ignoring case.
func Mentions(set labels.Labels, text string) bool {
	for word := range strings.FieldsSeq(strings.ToLower(text)) {
		found := false
		set.Range(func(l labels.Label) { found = found || strings.Contains(strings.ToLower(l.Value), word) })
		if !found {
			return false
		}
	}
	return true
}
