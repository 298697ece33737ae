package journal

import (
	"encoding/json"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/relabel"
)

// A field describes how the fields of one name are used.
type field struct {
	name    string
	quoted  string // name in JSON
	label   string // its label, if a rule reads it or its keyword; "": none does
	message bool
	match   int // index of its match; -1: none
}

// labelPrefix begins the label of each field.
const labelPrefix = "__journal_"

// labelOf returns the label of a field.
func labelOf(name string) string { return labelPrefix + strings.ToLower(name) }

// A labelFilter reports whether the value of a label can affect the result.
type labelFilter func(name string) bool

// newLabelFilter returns a function that reports whether rules read a label. An unread label with
// the prefix "__" cannot affect the result.
func newLabelFilter(rules []*relabel.Config) labelFilter {
	names := map[string]bool{}
	var maps []*relabel.Config
	for _, r := range rules {
		for _, name := range r.SourceLabels {
			names[string(name)] = true
		}
		switch r.Action {
		case relabel.KeepEqual, relabel.DropEqual:
			names[r.TargetLabel] = true
		case relabel.LabelMap:
			maps = append(maps, r)
		}
	}

	return func(name string) bool {
		for _, r := range maps {
			if r.Regex.MatchString(name) {
				return true
			}
		}
		return names[name]
	}
}

// priorityKeyword returns the name of a priority, as Alloy spells it.
func priorityKeyword(priority string) string {
	names := [...]string{"emerg", "alert", "crit", "error", "warning", "notice", "info", "debug"}
	if len(priority) == 1 && priority[0] >= '0' && int(priority[0]-'0') < len(names) {
		return names[priority[0]-'0']
	}
	return priority
}

// appendQuoted appends text as a string in JSON, as encoding/json writes it.
func appendQuoted(dst, text []byte) []byte {
	if slices.ContainsFunc(text, mayNeedEscaping) {
		quoted, _ := json.Marshal(string(text)) // a string cannot fail
		return append(dst, quoted...)
	}

	dst = append(dst, '"')
	dst = append(dst, text...)
	return append(dst, '"')
}

// mayNeedEscaping reports whether encoding/json may write a byte differently inside a string.
func mayNeedEscaping(c byte) bool {
	switch c {
	case '"', '\\', '<', '>', '&':
		return true
	}
	return c < ' ' || c >= utf8.RuneSelf
}
