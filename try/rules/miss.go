package rules

import (
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/regexprefix"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// explainMiss describes why the regex of a rule does not match lset. It returns "" if it matches, or
// if the action has no use for it.
func explainMiss(c *relabel.Config, lset telemetry.Labels) string {
	switch c.Action {
	case relabel.Replace, relabel.Keep, relabel.Drop:
		return explainValueMiss(c, lset)
	case relabel.LabelMap, relabel.LabelDrop, relabel.LabelKeep:
		var names []string
		lset.Range(func(l labels.Label) { names = append(names, l.Name) })
		if !slices.ContainsFunc(names, c.Regex.MatchString) {
			return "does not match the name of any label"
		}
	}
	return ""
}

func explainValueMiss(c *relabel.Config, lset telemetry.Labels) string {
	if c.Regex.MatchString(joinSources(c, lset)) {
		return ""
	}

	shown := joinSources(c, status.HideLabels(lset))
	var text strings.Builder
	text.WriteString(regexprefix.NewAnchored(c.Regex.String()).Explain([]byte(shown)))
	for _, name := range c.SourceLabels {
		if !lset.Has(string(name)) {
			text.WriteString("; label " + string(name) + " is missing")
		}
	}
	return text.String()
}

func joinSources(c *relabel.Config, lset telemetry.Labels) string {
	var values []string
	for _, name := range c.SourceLabels {
		values = append(values, lset.Get(string(name)))
	}
	return strings.Join(values, c.Separator)
}
