package regexprefix

import (
	"regexp"
	"strings"
)

// A cut is the end of a prefix, with the number of groups that are open there.
type cut struct{ end, depth int }

// A group is an open parenthesis.
type group struct {
	firstCut        int
	hasAlternatives bool
}

var (
	token = regexp.MustCompile(`(?s)` + strings.Join([]string{
		`\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\x..|\\[pP].|\\[0-7]{1,3}|\\.`, // escapes
		`\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]`,                           // classes
		`\(\?P?<\w+>|\(\?[a-zA-Z-]*[:)]`,                                  // groups and flags
		`\{\d+(?:,\d*)?\}`,
		`.`,
	}, "|"))
	quantifier = regexp.MustCompile(`^(?:[*+?]|\{\d+(?:,\d*)?\})`)
)

// listCuts returns the places at which a prefix of a valid expression may end. If the whole
// expression consists of alternatives, they are within the first one.
func listCuts(expr string) (cuts []cut) {
	var open []group
	for _, at := range token.FindAllStringIndex(expr, -1) {
		text := expr[at[0]:at[1]]
		isQuantified := quantifier.MatchString(expr[at[1]:])
		last := len(open) - 1

		switch {
		case text == "|" && last < 0:
			return cuts
		case text == "|":
			open[last].hasAlternatives = true
		case text == ")" && last >= 0:
			if isQuantified || open[last].hasAlternatives {
				cuts = cuts[:open[last].firstCut]
			}
			open = open[:last]
		case text[0] == '(':
			if !strings.HasSuffix(text, ")") { // not just flags
				open = append(open, group{firstCut: len(cuts)})
			}
			continue
		}

		if !isQuantified {
			cuts = append(cuts, cut{at[1], len(open)})
		}
	}
	return cuts
}
