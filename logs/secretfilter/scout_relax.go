package secretfilter

import (
	"regexp/syntax"
	"unicode/utf8"
)

// relaxRepeats returns a tree that matches a superset of re with fewer states: x{10,150} becomes
// x{10,}, and x{0,20} becomes x*.
func relaxRepeats(re *syntax.Regexp) *syntax.Regexp {
	for i, sub := range re.Sub {
		re.Sub[i] = relaxRepeats(sub)
	}

	if re.Op == syntax.OpRepeat && re.Max > re.Min+maxRepeatRange {
		re.Max = -1
	}
	return re
}

// maxRepeatRange is the largest difference between the bounds of a repetition that keeps its upper
// bound.
const maxRepeatRange = 5

// trimOptionalPrefix returns re without its optional leading characters, and their maximum length
// in bytes.
func trimOptionalPrefix(re *syntax.Regexp) (*syntax.Regexp, int) {
	if re.Op != syntax.OpConcat {
		return re, 0
	}

	bytes := 0
	for len(re.Sub) > 1 {
		first := re.Sub[0]
		isOptionalRepeat := first.Op == syntax.OpRepeat && first.Min <= 0 && first.Max >= 0
		isOptional := first.Op == syntax.OpQuest || isOptionalRepeat
		if !isOptional || !isSingleChar(first.Sub[0]) {
			break
		}

		bytes += utf8.UTFMax * max(first.Max, 1)
		re.Sub = re.Sub[1:]
	}
	return re, bytes
}

// isSingleChar reports whether re matches exactly one character.
func isSingleChar(re *syntax.Regexp) bool {
	switch re.Op {
	case syntax.OpCharClass, syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return true
	case syntax.OpLiteral:
		return len(re.Rune) == 1
	}
	return false
}
