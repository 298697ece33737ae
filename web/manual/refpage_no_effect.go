package manual

import (
	"regexp"
	"strings"
)

// A page marks the arguments that divvy accepts but does not use in one of three ways:
//
//	No effect: REASON.                  is the description of an argument, or of a whole block
//	No effect for `A`, `B`: REASON.     ends the description of a block whose table is on another page
//	Does nothing: REASON.               begins the page of a component
var (
	wholeMarker   = regexp.MustCompile(`^No effect: (.+)\.$`)
	partialMarker = regexp.MustCompile("\\. No effect for (`.+`): (.+)\\.$")
)

// ExplainInert returns why a component does nothing, or "".
func (p ReferencePage) ExplainInert() string {
	if reason, ok := strings.CutPrefix(p.Summarise(), "Does nothing: "); ok {
		return reason
	}
	return ""
}

// ExplainNoEffect returns why an argument or block has no effect, or "".
func (r ReferenceRow) ExplainNoEffect() string {
	if match := wholeMarker.FindStringSubmatch(r.Meaning); match != nil {
		return match[1]
	}
	return ""
}

// ListWithoutEffect returns the arguments that the description of their block marks.
func (r ReferenceRow) ListWithoutEffect() (names []string, reason string) {
	match := partialMarker.FindStringSubmatch(r.Meaning)
	if match == nil {
		return nil, ""
	}
	return strings.Split(strings.ReplaceAll(match[1], "`", ""), ", "), match[2]
}
