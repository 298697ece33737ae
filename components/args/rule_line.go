package args

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// Line formats the rule as one readable line, without defaults and passwords:
//
//	keep: [__meta_role] =~ "web|db"
//	replace: [__meta_host, __meta_port] with ":" → instance
//	labelmap: names =~ "__meta_label_(.+)"
func (r *Rule) Line() string {
	var parts []string
	add := func(format string, a ...any) { parts = append(parts, fmt.Sprintf(format, a...)) }

	switch relabel.Action(r.Action) {
	case relabel.LabelMap, relabel.LabelDrop, relabel.LabelKeep:
		add("names =~ %s", quote(string(r.Regex)))
	default:
		r.describeSource(add)
	}

	switch relabel.Action(r.Action) {
	case relabel.LabelMap:
		if r.Replacement != "$1" {
			add("→ %s", quote(r.Replacement))
		}
	case relabel.HashMod:
		add("mod %d → %s", r.Modulus, r.TargetLabel)
	case relabel.KeepEqual, relabel.DropEqual:
		add("== %s", r.TargetLabel)
	case relabel.Lowercase, relabel.Uppercase:
		add("→ %s", r.TargetLabel)
	case relabel.Replace:
		add("→ %s", r.TargetLabel)
		if r.Replacement != "$1" {
			add("= %s", quote(r.redactReplacement()))
		}
	}

	return fmt.Sprintf("%s: %s", r.Action, strings.Join(parts, " "))
}

// describeSource adds the source labels, separator and regex to the line.
func (r *Rule) describeSource(add func(format string, a ...any)) {
	if len(r.SourceLabels) > 0 || r.Regex != defaultRegex {
		add("[%s]", strings.Join(r.SourceLabels, ", "))
	}
	if r.Separator != ";" && len(r.SourceLabels) > 1 {
		add("with %s", quote(r.Separator))
	}
	if r.Regex != defaultRegex {
		add("=~ %s", quote(string(r.Regex)))
	}
}

// redactReplacement returns the replacement with secrets hidden.
func (r *Rule) redactReplacement() string {
	if strings.HasPrefix(r.Replacement, "$") {
		return r.Replacement
	}
	return status.HideLabels(labels.FromStrings(r.TargetLabel, r.Replacement)).Get(r.TargetLabel)
}

// quote puts text in quotes, without escapes where that is possible.
func quote(text string) string {
	text = status.HidePasswords(text)
	if strconv.CanBackquote(text) && !strings.Contains(text, `"`) {
		return `"` + text + `"`
	}
	return strconv.Quote(text)
}
