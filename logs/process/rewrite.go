package process

import (
	"errors"
	"fmt"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/regexprefix"
	"github.com/divvy-collector/divvy/logs/process/extract"
	"github.com/divvy-collector/divvy/logs/process/linematch"
	"github.com/divvy-collector/divvy/logs/process/templates"
)

// Output replaces the line with a value, if that value exists.
type Output struct{ Source string }

func (o Output) declareValues(n *valueUsage) { n.markRead(o.Source) }

func (o Output) compile(b *builder) error {
	if o.Source == "" {
		return errors.New("source is empty: name the value that becomes the line")
	}
	b.addStep(&outputStage{b.findSlot(o.Source)})
	return nil
}

type outputStage struct{ slot int }

func (o *outputStage) processLine(l *line) verdict {
	if t, ok := l.getMaskedText(o.slot); ok {
		l.entry.Line = t
	}
	return nextStep
}

// Template sets a value to the result of a template; see package templates. An empty result deletes
// the value, and a template that fails leaves it unchanged.
type Template struct{ Source, Template string }

func (s Template) declareValues(n *valueUsage) {
	n.markWritten(s.Source)
	if t, err := templates.Parse(s.Template); err == nil {
		n.markTemplateReads(t, s.Source)
	}
}

// markTemplateReads records the values that t reads. source names the value bound to .Value.
func (u *valueUsage) markTemplateReads(t *templates.Template, source string) {
	list, all := t.Names()
	u.readsAll = u.readsAll || all

	for _, name := range list {
		switch name {
		case "Value":
			if source != "" {
				u.markRead(source)
			}
		case "Entry":
		default:
			u.markRead(name)
		}
	}
}

func (s Template) compile(b *builder) error {
	if s.Source == "" {
		return errors.New("source is empty: name the value to set")
	}
	t, err := templates.Parse(s.Template)
	if err != nil {
		return fmt.Errorf("template: %w", err)
	}

	b.addStep(&templateStage{len(b.steps), b.findSlot(s.Source), t})
	return nil
}

type templateStage struct {
	step int
	slot int
	tmpl *templates.Template
}

func (s *templateStage) processLine(l *line) verdict {
	if s.slot == noSlot {
		return nextStep
	}

	t, ok := l.executeTemplate(s.step, s.tmpl, *l.getValue(s.slot))
	switch {
	case !ok:
	case len(t) == 0:
		l.vals[s.slot] = value{}
	default:
		l.vals[s.slot] = value{kind: kindString, text: t}
	}
	return nextStep
}

// executeTemplate executes t for l, with v as .Value. It counts a failure and returns false.
func (l *line) executeTemplate(step int, t *templates.Template, v value) ([]byte, bool) {
	l.w.templateValue = v
	out, err := t.Execute(l.w.scratch[:0], l)
	if err != nil {
		l.countError(step, err.Error)
		return nil, false
	}

	l.w.scratch = out
	return l.w.copyText(out), true
}

// Value is part of templates.Values.
func (l *line) Value(name string) ([]byte, bool) {
	switch name {
	case "Value":
		return l.w.templateValue.text, l.w.templateValue.kind > kindNull
	case "Entry":
		return l.entry.Line, true
	}

	if slot, ok := l.w.prog.slots[name]; ok {
		return l.getText(slot)
	}
	v, _ := l.findValue([]byte(name))
	return v.text, v.kind > kindNull
}

// Each is part of templates.Values.
func (l *line) Each(f func(name string, text []byte)) {
	l.forEachValue(f)
	f("Entry", l.entry.Line)
	if l.w.templateValue.kind > kindNull {
		f("Value", l.w.templateValue.text)
	}
}

// forEachValue calls f for each extracted value.
func (l *line) forEachValue(f func(name string, text []byte)) {
	for slot, name := range l.w.prog.values {
		if t, ok := l.getText(slot); ok {
			f(name, t)
		}
	}
	for _, e := range l.extra {
		if e.kind > kindNull {
			f(e.name, e.text)
		}
	}
}

// Replace replaces the groups in every match of a regular expression with the result of a template.
// If groups are nested, the outermost is replaced. The replacements of named groups also become
// values. Copies of the replaced text are masked: see maskSet.
type Replace struct {
	Expression string
	Source     string // "": the line
	Replace    string // a template; its Value is the text of the group
}

func (r Replace) declareValues(n *valueUsage) {
	if r.Source != "" {
		n.markRead(r.Source)
		n.markWritten(r.Source)
	}

	if re, err := linematch.Compile(r.Expression); err == nil {
		n.markWritten(re.Names()...)
	}

	if t, err := templates.Parse(r.Replace); err == nil {
		n.markTemplateReads(t, "")
	}
}

func (r Replace) compile(b *builder) error {
	if r.Expression == "" {
		return errors.New(`expression is empty: write one with a group around the text to replace, ` +
			`such as "password=(\\S+)"`)
	}
	re, err := linematch.Compile(r.Expression)
	if err != nil {
		return fmt.Errorf("expression: %w", err)
	}

	t, err := templates.Parse(r.Replace)
	if err != nil {
		return fmt.Errorf("replace: %w", err)
	}

	d := &replaceStage{step: len(b.steps), source: b.findSourceSlot(r.Source), expr: re, replacement: t}
	d.prefixes = regexprefix.New(r.Expression)
	for _, name := range re.Names() {
		slot := noSlot
		if name != "" {
			slot = b.findSlot(name)
		}
		d.slots = append(d.slots, slot)
	}

	b.addStep(d)
	b.countMisses()
	return nil
}

type replaceStage struct {
	step        int
	source      int
	expr        *linematch.Regexp
	prefixes    *regexprefix.Finder
	replacement *templates.Template
	slots       []int // of the groups
}

func (r *replaceStage) processLine(l *line) verdict {
	t, ok := l.getText(r.source)
	if !ok {
		return nextStep
	}
	matches := r.expr.All(t)
	if len(matches) == 0 {
		return nextStep
	}
	l.countMatch(r.step)

	groups := make([]value, len(r.slots))
	out, ok := r.replaceGroups(l, t, matches, groups)
	if !ok {
		return nextStep
	}

	l.setText(r.source, out)
	for i, v := range groups {
		if v.kind != kindMissing {
			l.setValue(r.slots[i], v)
		}
	}

	l.maskCopies()
	return nextStep
}

// replaceGroups returns t with the outermost groups of all matches replaced. It stores the replacements for
// the first match in groups, including those of nested groups. It returns false if the template fails.
func (r *replaceStage) replaceGroups(l *line, t []byte, matches [][]int, groups []value) (out []byte, ok bool) {
	done := 0
	for n, at := range matches {
		matchStart := len(out) + at[0] - done // in out
		for i := 2; i < len(at); i += 2 {
			isReplaced := at[i] >= done
			isExtracted := n == 0 && at[i] >= 0 && r.slots[i/2] != noSlot
			if !isReplaced && !isExtracted {
				continue
			}

			replacement, ok := l.executeTemplate(r.step, r.replacement, value{kind: kindString, text: t[at[i]:at[i+1]]})
			if !ok {
				return nil, false
			}

			if isExtracted {
				groups[i/2] = value{kind: kindString, text: replacement}
			}
			if isReplaced {
				out = append(out, t[done:at[i]]...)
				out = append(out, replacement...)
				done = at[i+1]
				l.masks.add(t[at[i]:at[i+1]], replacement)
			}
		}

		// The whole match finds the copies of a group that is too short to be masked on its own.
		if done > at[0] {
			out = append(out, t[done:at[1]]...)
			done = at[1]
			l.masks.add(t[at[0]:at[1]], out[matchStart:])
		}
	}
	return append(out, t[done:]...), true
}

// Pack wraps the line in a JSON object, together with labels and values. Packed labels are removed
// from the stream. A value takes precedence over a label of the same name.
type Pack struct {
	Labels          []string
	IngestTimestamp bool // sets the timestamp to the time of processing
}

func (p Pack) declareValues(n *valueUsage) { n.markRead(p.Labels...) }

func (p Pack) compile(b *builder) error {
	d := &packStage{
		labels:          slices.Compact(slices.Sorted(slices.Values(p.Labels))),
		ingestTimestamp: p.IngestTimestamp,
	}

	for _, name := range d.labels {
		d.slots = append(d.slots, b.findSlot(name))
		d.drops = append(d.drops, staticRelabeler{b.registerRelabeler(), func(lb *labels.Builder) { lb.Del(name) }})
	}

	b.addStep(d)
	return nil
}

type packStage struct {
	labels          []string // sorted
	slots           []int
	ingestTimestamp bool
	drops           []staticRelabeler // each removes one label from the stream
}

func (p *packStage) processLine(l *line) verdict {
	out := append(l.w.scratch[:0], '{')
	for i, name := range p.labels {
		t, ok := l.getMaskedText(p.slots[i])
		if v := l.set.stream.Labels.Get(name); v != "" && l.getValue(p.slots[i]).kind == kindMissing {
			t, ok = []byte(v), true
		}
		if !ok {
			continue
		}

		out = append(extract.Quote(out, []byte(name)), ':')
		out = append(extract.Quote(out, t), ',')
		p.drops[i].processLine(l)
	}
	out = append(out, `"_entry":`...)
	out = append(extract.Quote(out, l.entry.Line), '}')

	l.w.scratch = out
	l.entry.Line = l.w.copyText(out)

	if p.ingestTimestamp {
		l.entry.Time = l.w.nextTimestamp()
	}
	return nextStep
}
