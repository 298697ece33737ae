package process

import (
	"errors"
	"fmt"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs/process/logfmt"
	"github.com/divvy-collector/divvy/logs/process/pattern"
	"github.com/divvy-collector/divvy/logs/process/regex"
	"github.com/divvy-collector/divvy/telemetry"
)

// Regex extracts the named groups of a regular expression from a line or a value.
type Regex struct {
	Expression string
	Source     string // "": the line
	Labels     bool   // the groups become labels as well
}

func (r Regex) declareValues(n *valueUsage) {
	if r.Source != "" {
		n.markRead(r.Source)
	}
	if re, err := regex.Compile(r.Expression); err == nil {
		n.markWritten(re.Names()...)
	}
}

func (r Regex) compile(b *builder) error {
	if r.Expression == "" {
		return errors.New(`expression is empty: write one with named groups, such as "(?P<level>\\w+)"`)
	}
	re, err := regex.Compile(r.Expression)
	if err != nil {
		return fmt.Errorf("expression: %w", err)
	}

	d := &regexStage{source: b.findSourceSlot(r.Source), expr: re}
	groups := captureGroups{}
	for i, name := range re.Names() {
		if name != "" {
			groups.addGroup(b, name, i)
		}
	}
	if len(groups.list) == 0 {
		b.warn("stage.regex has no named group, so it extracts no values; name one, such as (?P<level>\\w+)",
			"expression", r.Expression)
		return nil
	}

	if r.Labels {
		if err := checkLabels(groups.labelNames()); err != nil {
			return err
		}
		groups.relabeler = b.registerRelabeler()
		groups.setsLabels = true
	}

	d.groups = groups
	b.addStep(d)
	return nil
}

// captureGroups maps captured text to values, and optionally to labels.
type captureGroups struct {
	list       []captureGroup
	setsLabels bool
	relabeler  int // its index, if setsLabels is true
}

// A captureGroup maps the capture at index to a named value.
type captureGroup struct {
	name        string
	slot, index int
}

// addGroup appends a group. If two groups have the same name, the last one wins.
func (g *captureGroups) addGroup(b *builder, name string, index int) {
	g.list = append(g.list, captureGroup{name, b.findSlot(name), index})
}

func (g *captureGroups) labelNames() (out []string) {
	for _, group := range g.list {
		out = append(out, group.name)
	}
	return out
}

// applyCaptures sets the values of l, and its labels if setsLabels is true.
func (g *captureGroups) applyCaptures(l *line, captures [][]byte) {
	for _, group := range g.list {
		l.setValue(group.slot, value{kind: kindString, text: captures[group.index]})
	}

	if !g.setsLabels {
		return
	}
	key := l.startTransitionKey(g.relabeler)
	for _, group := range g.list {
		key = appendValue(key, captures[group.index], true)
	}
	l.w.captures = captures
	l.applyTransition(g.relabeler, key, g)
}

// changeLabels sets labels from the captures that were passed to applyCaptures.
func (g *captureGroups) changeLabels(b *labels.Builder, l *line) {
	for _, group := range g.list {
		b.Set(group.name, telemetry.Text(string(l.w.captures[group.index])))
	}
}

type regexStage struct {
	source int
	expr   *regex.Regexp
	groups captureGroups
}

func (s *regexStage) processLine(l *line) verdict {
	t, ok := l.getText(s.source)
	if !ok {
		return nextStep
	}
	at := s.expr.Find(t)
	if at == nil {
		return nextStep
	}

	captures := l.w.captures[:0]
	for i := 0; i < len(at); i += 2 {
		var capture []byte // empty if the group did not match
		if at[i] >= 0 {
			capture = t[at[i]:at[i+1]]
		}
		captures = append(captures, capture)
	}
	l.w.captures = captures

	s.groups.applyCaptures(l, captures)
	return nextStep
}

// Pattern extracts values from a line or a value with a pattern; see package pattern.
type Pattern struct {
	Pattern string
	Source  string // "": the line
	Labels  bool   // the values become labels as well
}

func (s Pattern) declareValues(n *valueUsage) {
	if s.Source != "" {
		n.markRead(s.Source)
	}
	if p, err := pattern.Parse(s.Pattern); err == nil {
		n.markWritten(p.Names()...)
	}
}

func (s Pattern) compile(b *builder) error {
	p, err := pattern.Parse(s.Pattern)
	if err != nil {
		return fmt.Errorf("pattern: %w", err)
	}

	d := &patternStage{source: b.findSourceSlot(s.Source), pattern: p}
	for n := 1; n <= len(p.Names()); n++ {
		found := captureGroups{}
		for i, name := range p.Names()[:n] {
			found.addGroup(b, name, i)
		}
		if s.Labels {
			found.relabeler = b.registerRelabeler()
			found.setsLabels = true
		}
		d.found = append(d.found, found)
	}

	b.addStep(d)
	return nil
}

type patternStage struct {
	source  int
	pattern *pattern.Pattern
	found   []captureGroups // found[n-1] applies when n values were captured
}

func (s *patternStage) processLine(l *line) verdict {
	t, ok := l.getText(s.source)
	if !ok {
		return nextStep
	}

	for len(l.w.captures) < len(s.found) {
		l.w.captures = append(l.w.captures, nil)
	}
	if n := s.pattern.Find(t, l.w.captures[:len(s.found)]); n > 0 {
		s.found[n-1].applyCaptures(l, l.w.captures)
	}
	return nextStep
}

// Logfmt extracts values from a line or a value of the form a=1 b="x y".
type Logfmt struct {
	Mapping map[string]string // the field for each value; "": the field of the same name
	Regex   string            // matching fields are extracted under their own name
	Source  string            // "": the line
}

func (l Logfmt) declareValues(n *valueUsage) {
	n.markWritten(sortedKeys(l.Mapping)...)
	if l.Source != "" {
		n.markRead(l.Source)
	}
}

func (l Logfmt) compile(b *builder) error {
	if len(l.Mapping) == 0 && l.Regex == "" {
		return errors.New(`mapping is empty: name the fields to find, such as {level = ""}, or set regex`)
	}

	d := &logfmtStage{source: b.findSourceSlot(l.Source)}
	for _, name := range sortedKeys(l.Mapping) {
		if slot := b.findSlot(name); slot != noSlot {
			d.fields = append(d.fields, logfmtField{[]byte(orDefault(l.Mapping[name], name)), slot})
		}
	}

	if l.Regex != "" {
		re, err := regex.Compile(l.Regex)
		if err != nil {
			return fmt.Errorf("regex %q: %w", l.Regex, err)
		}
		if b.readsAll {
			d.nameRegex = re
		} else {
			for slot, name := range b.values {
				if _, mapped := l.Mapping[name]; !mapped && re.MatchString(name) {
					d.fields = append(d.fields, logfmtField{[]byte(name), slot})
				}
			}
		}
	}

	b.addStep(d)
	return nil
}

type logfmtStage struct {
	source    int
	fields    []logfmtField
	nameRegex *regex.Regexp // selects fields whose names are unknown at load; may be nil
}

// A logfmtField maps the key of a field to a slot.
type logfmtField struct {
	key  []byte
	slot int
}

func (ls *logfmtStage) processLine(l *line) verdict {
	t, ok := l.getText(ls.source)
	extractsNothing := len(ls.fields) == 0 && ls.nameRegex == nil
	if !ok || extractsNothing {
		return nextStep
	}

	for s := logfmt.Scan(t); ; {
		p, ok := s.Next()
		if !ok {
			return nextStep
		}

		for i := range ls.fields {
			if string(ls.fields[i].key) == string(p.Key) {
				l.vals[ls.fields[i].slot] = l.w.decodeLogfmtValue(p)
			}
		}
		if ls.nameRegex != nil && ls.nameRegex.Match(p.Key) {
			l.setNamed(p.Key, l.w.decodeLogfmtValue(p))
		}
	}
}

func (w *workspace) decodeLogfmtValue(p logfmt.Pair) value {
	if !p.Escaped {
		return value{kind: kindString, text: p.Value}
	}

	from := len(w.mem)
	w.mem = logfmt.Unescape(w.mem, p.Value)
	return value{kind: kindString, text: w.textSince(from)}
}
