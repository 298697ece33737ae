package condition

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

var (
	mimirID = regexp.MustCompile(`\berr-mimir-[a-z-]+`)

	// ingesterContext matches the addresses and codes with which Cortex and Mimir begin the error of an
	// ingester.
	ingesterContext = regexp.MustCompile(`^[^{]*\buser=[^ :]*: `)

	// quotation matches labels and quoted values, which a truncated text may leave open.
	quotation = regexp.MustCompile(`\{(?:[^"}]|"(?:[^"\\]|\\.)*"?)*\}?|"(?:[^"\\]|\\.)*"?|\B'[^']*'?`)

	httpStatus = regexp.MustCompile(`^HTTP \d{3}\b`)
	clauseEnd  = regexp.MustCompile(`[:;,.]( |$)`)
)

// maxReasonWords cuts off remedies, and the further errors that some receivers append.
const maxReasonWords = 12

// FindReason returns the part of an error that is equal for all items with that fault: Mimir's ID of the
// error, its HTTP status, or else its first words without names, numbers and quotations.
func FindReason(text string) string {
	if id := cmp.Or(mimirID.FindString(text), httpStatus.FindString(text)); id != "" {
		return id
	}

	text, _, _ = strings.Cut(TrimContext(text), "\n")
	text = quotation.ReplaceAllString(strings.ToLower(text), " ")

	var words, single []string
	for _, clause := range clauseEnd.Split(text, -1) {
		plain := slices.DeleteFunc(strings.Fields(clause), isName)
		switch {
		case len(plain) == 1: // probably a name too
			single = plain
		case !strings.Contains(strings.Join(words, " "), strings.Join(plain, " ")):
			words = append(words, plain...)
		}
	}

	if len(words) == 0 {
		words = single
	}
	return strings.Join(words[:min(len(words), maxReasonWords)], " ")
}

func isName(word string) bool {
	return strings.ContainsFunc(word, func(r rune) bool { return !unicode.IsLetter(r) && r != '\'' })
}

// IsSameReason compares two results of FindReason. Either may be empty, or come from a truncated text.
func IsSameReason(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

// TrimContext returns a receiver's error without the names of its internal servers.
func TrimContext(text string) string { return ingesterContext.ReplaceAllString(text, "") }
