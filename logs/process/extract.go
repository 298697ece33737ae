package process

import (
	"errors"
	"fmt"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/regexprefix"
	"github.com/divvy-collector/divvy/logs/process/extract"
	"github.com/divvy-collector/divvy/logs/process/linematch"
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
	if re, err := linematch.Compile(r.Expression); err == nil {
		n.markWritten(re.Names()...)
	}
}

func (r Regex) compile(b *builder) error {
	if r.Expression == "" {
		return errors.New(`expression is empty: write one with named groups, such as "(?P<level>\\w+)"`)
	}
	re, err := linematch.Compile(r.Expression)
	if err != nil {
		return fmt.Errorf("expression: %w", err)
	}

	d := &regexStage{
		step:     len(b.steps),
		source:   b.findSourceSlot(r.Source),
		expr:     re,
		prefixes: regexprefix.New(r.Expression),
	}
	groups := captureGroups{}
	for i, name := range re.Names() {
		if name != "" {
			groups.addGroup(b, name, i)
		}
	}
	if len(groups.list) == 0 {
		b.warn("stage.regex has no named group, so it extracts no values; name one, such as (?P<level>\\w+)",
			"expression", r.Expression)
		b.addStep(&unnamedRegexStage{d})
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
	b.countMisses()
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
	l.maskCopies()
}

// changeLabels sets labels from the captures that were passed to applyCaptures.
func (g *captureGroups) changeLabels(b *labels.Builder, l *line) {
	for _, group := range g.list {
		b.Set(group.name, telemetry.Text(string(l.w.captures[group.index])))
	}
}

type regexStage struct {
	step     int
	source   int
	expr     *linematch.Regexp
	prefixes *regexprefix.Finder
	groups   captureGroups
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
	l.countMatch(s.step)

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

// An unnamedRegexStage has no named group, and thus no effect. It is a step so that traces show it.
type unnamedRegexStage struct{ regex *regexStage }

func (*unnamedRegexStage) processLine(*line) verdict { return nextStep }

// Pattern extracts values from a line or a value with a pattern; see package extract.
type Pattern struct {
	Pattern string
	Source  string // "": the line
	Labels  bool   // the values become labels as well
}

func (s Pattern) declareValues(n *valueUsage) {
	if s.Source != "" {
		n.markRead(s.Source)
	}
	if p, err := extract.ParsePattern(s.Pattern); err == nil {
		n.markWritten(p.Names()...)
	}
}

func (s Pattern) compile(b *builder) error {
	p, err := extract.ParsePattern(s.Pattern)
	if err != nil {
		return fmt.Errorf("pattern: %w", err)
	}

	d := &patternStage{step: len(b.steps), source: b.findSourceSlot(s.Source), pattern: p}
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
	b.countMisses()
	return nil
}

type patternStage struct {
	step    int
	source  int
	pattern *extract.Pattern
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

	n := s.pattern.Find(t, l.w.captures[:len(s.found)])
	if n == len(s.found) {
		l.countMatch(s.step)
	}
	if n > 0 {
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

	d := &logfmtStage{step: len(b.steps), source: b.findSourceSlot(l.Source)}
	for _, name := range sortedKeys(l.Mapping) {
		d.addField(b, orDefault(l.Mapping[name], name), b.findSlot(name))
	}

	if l.Regex != "" {
		re, err := linematch.Compile(l.Regex)
		if err != nil {
			return fmt.Errorf("regex %q: %w", l.Regex, err)
		}
		d.addMatchingFields(b, re, l.Mapping)
	}

	b.addStep(d)
	if d.readsAll || slices.ContainsFunc(d.fields, func(f logfmtField) bool { return f.isRead }) {
		b.countMisses()
	}
	return nil
}

// A logfmtStage misses a line that has none of the fields that later stages read.
type logfmtStage struct {
	step      int
	source    int
	fields    []logfmtField
	nameRegex *linematch.Regexp // selects fields whose names are unknown at load; may be nil
	readsAll  bool              // later stages read the fields of nameRegex
	wanted    []string          // describes the fields, for a trace
}

// A logfmtField maps the key of a field to a slot.
type logfmtField struct {
	key    []byte
	slot   int
	isRead bool // false: it only appears in traces
}

func (ls *logfmtStage) addField(b *builder, key string, slot int) {
	if slot != noSlot {
		ls.fields = append(ls.fields, logfmtField{[]byte(key), slot, slot < b.numRead})
		ls.wanted = append(ls.wanted, key)
	}
}

// addMatchingFields registers the fields whose names match re, except for mapped ones.
func (ls *logfmtStage) addMatchingFields(b *builder, re *linematch.Regexp, mapping map[string]string) {
	ls.readsAll = b.main.readsAll
	if !ls.readsAll {
		for slot, name := range b.values[:b.numRead] {
			if _, mapped := mapping[name]; !mapped && re.MatchString(name) {
				ls.addField(b, name, slot)
			}
		}
	}

	if b.readsAll {
		ls.nameRegex = re
		ls.wanted = append(ls.wanted, "matching `"+re.String()+"`")
	}
}

func (ls *logfmtStage) processLine(l *line) verdict {
	t, ok := l.getText(ls.source)
	extractsNothing := len(ls.fields) == 0 && ls.nameRegex == nil
	if !ok || extractsNothing {
		return nextStep
	}

	isMatch := false
	for s := extract.ScanLogfmt(t); ; {
		p, ok := s.Next()
		if !ok {
			break
		}

		for i := range ls.fields {
			if f := &ls.fields[i]; string(f.key) == string(p.Key) {
				l.vals[f.slot] = l.w.decodeLogfmtValue(p)
				isMatch = isMatch || f.isRead
			}
		}
		if ls.nameRegex != nil && ls.nameRegex.Match(p.Key) {
			l.setNamed(p.Key, l.w.decodeLogfmtValue(p))
			isMatch = isMatch || ls.readsAll
		}
	}

	if isMatch {
		l.countMatch(ls.step)
	}
	return nextStep
}

func (w *workspace) decodeLogfmtValue(p extract.LogfmtPair) value {
	if !p.Escaped {
		return value{kind: kindString, text: p.Value}
	}

	from := len(w.mem)
	w.mem = extract.UnescapeLogfmt(w.mem, p.Value)
	return value{kind: kindString, text: w.textSince(from)}
}
