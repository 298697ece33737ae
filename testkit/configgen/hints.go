package configgen

import (
	_ "embed"
	"slices"
	"strings"
)

// Hints supply values and constraints that cannot be derived from the type of an argument. Each is
// a line in one of three forms, and the last line that matches applies:
//
//	discovery.http url = "http://127.0.0.1"
//	* oauth2 needs client_id client_secret|client_secret_file
//	* latency implies type = "latency"
//
// The first gives an attribute a value, which further attributes may follow after "; ". The second
// names the arguments that a block must have, each with its alternatives. The third adds attributes
// next to an argument. A star matches any component and any enclosing blocks.
type Hints []hint

type hint struct{ pattern, verb, text string }

const (
	verbValue   = " = "
	verbNeeds   = " needs "
	verbImplies = " implies "
)

//go:embed hints.txt
var defaultHints string

// DefaultHints returns the hints that all tests share.
func DefaultHints() Hints { return Hints{}.Append(defaultHints) }

// Append returns h with the hints in text. It does not change h.
func (h Hints) Append(text string) Hints {
	h = slices.Clip(h)
	for line := range strings.Lines(text) {
		for _, verb := range []string{verbImplies, verbValue, verbNeeds} {
			if pattern, text, ok := strings.Cut(strings.TrimSpace(line), verb); ok && !strings.HasPrefix(line, "#") {
				h = append(h, hint{pattern, verb, text})
				break
			}
		}
	}
	return h
}

// Value returns the value that the hints give to an argument, or "".
func (h Hints) Value(kind, path string) string { return h.findHint(verbValue, kind, path) }

func (h Hints) findHint(verb, kind, path string) string {
	exact := strings.TrimSpace(kind + " " + path)
	for _, hint := range slices.Backward(h) {
		end, anywhere := strings.CutPrefix(hint.pattern, "* ")
		matchesEnd := anywhere && (path == end || strings.HasSuffix(path, " > "+end))
		if hint.verb == verb && (hint.pattern == exact || matchesEnd) {
			return hint.text
		}
	}
	return ""
}

// needsArgument reports whether a block must have the argument name when it has the argument wanted.
func (h Hints) needsArgument(kind, block, name, wanted string) bool {
	for group := range strings.FieldsSeq(h.findHint(verbNeeds, kind, block)) {
		all := strings.Split(group, "|")
		if all[0] == name && !slices.Contains(all, wanted) {
			return true
		}
	}
	return false
}
