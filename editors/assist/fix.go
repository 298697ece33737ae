package assist

import (
	"regexp"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/editors/outline"
)

var (
	suggestedName       = regexp.MustCompile(`did you mean "([^"]+)"\?`)
	suggestedComponents = regexp.MustCompile(`does not exist; there is (.+)$`)
	quotedText          = regexp.MustCompile(`"([^"]+)"`)
)

// ListFixes returns an edit for each name that the message of d suggests.
func (d Diagnostic) ListFixes() []Edit {
	var suggestions []string
	if match := suggestedName.FindStringSubmatch(d.Message); match != nil {
		suggestions = []string{match[1]}
	} else if match := suggestedComponents.FindStringSubmatch(d.Message); match != nil {
		suggestions = strings.Split(match[1], ", ")
	}

	var edits []Edit
	for _, suggestion := range suggestions {
		if span, ok := d.findWrongName(suggestion); ok {
			edits = append(edits, Edit{Location{d.File, span}, suggestion})
		}
	}
	return edits
}

// findWrongName returns the text in the span of d that a suggestion replaces. The message quotes it.
func (d Diagnostic) findWrongName(suggestion string) (outline.Span, bool) {
	text := d.File.Text[d.Start:d.End]
	problem, _, _ := strings.Cut(d.Message, "did you mean")

	for _, quoted := range slices.Backward(quotedText.FindAllStringSubmatch(problem, -1)) {
		wrong := quoted[1]
		at := findWords(text, wrong, strings.Contains(problem, "has no export"))
		if at < 0 {
			continue
		}

		if strings.Contains(problem, "does not exist") {
			wrong = trimExports(wrong, suggestion)
		}
		return outline.Span{Start: d.Start + at, End: d.Start + at + len(wrong)}, true
	}
	return outline.Span{}, false
}

// findWords returns the offset of the first or last occurrence of whole words in text, or -1.
func findWords(text, words string, isLast bool) int {
	pattern := regexp.MustCompile(`(?:^|[^\pL\pN_])(` + regexp.QuoteMeta(words) + `)(?:$|[^\pL\pN_])`)
	matches := pattern.FindAllStringSubmatchIndex(text, -1)

	switch {
	case matches == nil:
		return -1
	case isLast:
		return matches[len(matches)-1][2]
	}
	return matches[0][2]
}

// trimExports returns the words at the start of a reference that stand for the ID of a component.
// Their number may differ from that of id, if the error is a dot.
func trimExports(reference, id string) string {
	words := strings.Split(reference, ".")
	count := min(len(words), strings.Count(id, ".")+1)

	for n := 1; n <= len(words); n++ {
		prefix := strings.Join(words[:n], ".")
		if strings.ReplaceAll(prefix, ".", "_") == strings.ReplaceAll(id, ".", "_") {
			count = n
		}
	}
	return strings.Join(words[:count], ".")
}
