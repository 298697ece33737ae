package process

import (
	"strings"

	"github.com/divvy-collector/divvy/base/regexprefix"
)

// A matcher is a stage that has no effect on a line that does not match. If it counts its matches,
// all other lines are its misses, so a step that a prefilter skips has no cost.
type matcher interface {
	// explainMiss describes why l, as it entered the stage, does not match. It returns "" if the
	// source value is missing.
	explainMiss(l *line) string
}

// countMisses makes the last step, which must be a matcher, count its misses.
func (b *builder) countMisses() {
	if b.p != nil {
		b.steps[len(b.steps)-1].misses = b.p.metrics.missed.WithLabelValues(b.current.path, Name(b.current.stage))
	}
}

// countMatch counts a line that a matcher has matched.
func (l *line) countMatch(step int) { l.w.counts.steps[step].hits++ }

func (s *regexStage) explainMiss(l *line) string { return explainRegexMiss(l, s.source, s.prefixes) }

func (r *replaceStage) explainMiss(l *line) string { return explainRegexMiss(l, r.source, r.prefixes) }

func (s *unnamedRegexStage) explainMiss(l *line) string {
	if t, ok := l.getText(s.regex.source); ok && s.regex.expr.Match(t) {
		return "matches, but has no named group"
	}
	return s.regex.explainMiss(l)
}

// explainMiss returns "" unless the expression is a reason why the line is kept.
func (d *dropStage) explainMiss(l *line) string {
	if d.expr == nil || d.matchesText(l) {
		return ""
	}
	if len(d.slots) == 0 {
		return d.prefixes.Explain(l.entry.Line)
	}

	t, _ := d.joinValues(l)
	if len(t) == 0 {
		return ""
	}
	return d.prefixes.Explain(t)
}

func explainRegexMiss(l *line, source int, prefixes *regexprefix.Finder) string {
	t, ok := l.getText(source)
	if !ok {
		return ""
	}
	return prefixes.Explain(t)
}

func (s *patternStage) explainMiss(l *line) string {
	t, ok := l.getText(s.source)
	if !ok {
		return ""
	}
	return regexprefix.Describe(s.pattern.FindPrefix(t))
}

func (ls *logfmtStage) explainMiss(l *line) string {
	if _, ok := l.getText(ls.source); !ok {
		return ""
	}
	return "does not match; the text has no field " + strings.Join(ls.wanted, " or ")
}

// describeEffect returns the row of step i for a line that has passed it without an error.
func (p *program) describeEffect(i int, before *line, changes string, isMatch bool) string {
	var parts []string
	if m, ok := p.steps[i].compiledStage.(matcher); ok && !isMatch {
		// A trace of stage.logfmt also extracts fields that no stage reads, and that count as no match.
		_, isLogfmt := m.(*logfmtStage)
		hasOtherFields := isLogfmt && changes != ""
		if miss := m.explainMiss(before); miss != "" && !hasOtherFields {
			parts = append(parts, miss)
		}
	}
	if changes != "" {
		parts = append(parts, changes)
	}

	stage := p.stageRefs[i].stage
	if _, isLabels := stage.(Labels); isLabels || changes == "" {
		parts = append(parts, p.listMissingValues(stage, before)...)
	}
	return strings.Join(parts, "; ")
}

// listMissingValues describes the values that stage reads and that a snapshot of a line lacks.
func (p *program) listMissingValues(stage Stage, snapshot *line) (missing []string) {
	if _, isMatch := stage.(Match); isMatch { // its nested stages have their own rows
		return nil
	}

	usage := &valueUsage{read: map[string]bool{}, written: map[string]bool{}}
	stage.declareValues(usage)
	for _, name := range sortedKeys(usage.read) {
		if snapshot.vals[p.slots[name]].kind <= kindNull {
			missing = append(missing, "value "+name+" is missing")
		}
	}
	return missing
}
