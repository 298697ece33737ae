package process

import (
	"errors"
	"fmt"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs/process/fields"
	"github.com/divvy-collector/divvy/logs/process/regex"
	"github.com/divvy-collector/divvy/logs/process/templates"
)

// Output replaces the line by a value, if there is one.
type Output struct{ Source string }

func (s Output) names(n *names) { n.reads(s.Source) }

func (s Output) compile(b *builder) error {
	if s.Source == "" {
		return errors.New("source is empty: name the value that becomes the line")
	}
	b.add(&output{b.slot(s.Source)})
	return nil
}

type output struct{ slot int }

func (o *output) do(l *line) verdict {
	if t, ok := l.text(o.slot); ok {
		l.entry.Line = t
	}
	return next
}

// Template sets a value to what a template makes of the others: see package templates. An
// empty result takes the value away; a template that fails changes nothing.
type Template struct{ Source, Template string }

func (s Template) names(n *names) {
	n.writes(s.Source)
	if t, err := templates.Parse(s.Template); err == nil {
		n.template(t, s.Source)
	}
}

// template notes what a template reads. own is the value that it knows as Value.
func (n *names) template(t *templates.Template, own string) {
	list, all := t.Names()
	n.all = n.all || all
	for _, name := range list {
		switch name {
		case "Value":
			if own != "" {
				n.reads(own)
			}
		case "Entry":
		default:
			n.reads(name)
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
	b.add(&fillTemplate{len(b.steps), b.slot(s.Source), t})
	return nil
}

type fillTemplate struct {
	step int
	slot int
	tmpl *templates.Template
}

func (f *fillTemplate) do(l *line) verdict {
	if f.slot == nobody {
		return next
	}
	t, ok := l.filled(f.step, f.tmpl, *l.get(f.slot))
	switch {
	case !ok:
	case len(t) == 0:
		l.vals[f.slot] = value{}
	default:
		l.vals[f.slot] = value{kind: text, text: t}
	}
	return next
}

// filled returns what a template makes of l; own is what it knows as Value.
func (l *line) filled(step int, t *templates.Template, own value) ([]byte, bool) {
	l.w.own = own
	out, err := t.Execute(l.w.draft[:0], l)
	if err != nil {
		l.countError(step, err.Error)
		return nil, false
	}
	l.w.draft = out
	return l.w.store(out), true
}

// Value is part of templates.Values.
func (l *line) Value(name string) ([]byte, bool) {
	switch name {
	case "Value":
		return l.w.own.text, l.w.own.kind > null
	case "Entry":
		return l.entry.Line, true
	}
	if slot, ok := l.w.prog.slots[name]; ok {
		return l.text(slot)
	}
	v, _ := l.find([]byte(name))
	return v.text, v.kind > null
}

// Each is part of templates.Values.
func (l *line) Each(f func(name string, text []byte)) {
	for slot, name := range l.w.prog.values {
		if t, ok := l.text(slot); ok {
			f(name, t)
		}
	}
	for _, e := range l.extra {
		if e.kind > null {
			f(e.name, e.text)
		}
	}
	f("Entry", l.entry.Line)
	if l.w.own.kind > null {
		f("Value", l.w.own.text)
	}
}

// Replace replaces the groups of a regular expression, wherever it matches, by what a
// template makes of them. Of groups in each other the outer one is replaced. What named
// groups become are values as well.
type Replace struct {
	Expression string
	Source     string // "": the line
	Replace    string // a template; its Value is the text of the group
}

func (s Replace) names(n *names) {
	if s.Source != "" {
		n.reads(s.Source)
		n.writes(s.Source)
	}
	if re, err := regex.Compile(s.Expression); err == nil {
		n.writes(re.Names()...)
	}
	if t, err := templates.Parse(s.Replace); err == nil {
		n.template(t, "")
	}
}

func (s Replace) compile(b *builder) error {
	if s.Expression == "" {
		return errors.New(`expression is empty: write one with a group around what is to be replaced, such as "password=(\\S+)"`)
	}
	re, err := regex.Compile(s.Expression)
	if err != nil {
		return fmt.Errorf("expression: %w", err)
	}
	t, err := templates.Parse(s.Replace)
	if err != nil {
		return fmt.Errorf("replace: %w", err)
	}
	d := &replaceGroups{step: len(b.steps), source: b.source(s.Source), expr: re, with: t}
	for _, name := range re.Names() {
		slot := nobody
		if name != "" {
			slot = b.slot(name)
		}
		d.slots = append(d.slots, slot)
	}
	b.add(d)
	return nil
}

type replaceGroups struct {
	step   int
	source int
	expr   *regex.Regexp
	with   *templates.Template
	slots  []int // of the groups
}

func (r *replaceGroups) do(l *line) verdict {
	t, ok := l.text(r.source)
	if !ok {
		return next
	}
	matches := r.expr.All(t)
	if len(matches) == 0 {
		return next
	}
	var out []byte
	done := 0
	for _, at := range matches {
		for i := 2; i < len(at); i += 2 {
			if at[i] < done { // -1, or inside another one
				continue
			}
			with, ok := l.filled(r.step, r.with, value{kind: text, text: t[at[i]:at[i+1]]})
			if !ok {
				return next
			}
			out = append(append(out, t[done:at[i]]...), with...)
			done = at[i+1]
			l.setValue(r.slots[i/2], value{kind: text, text: with})
		}
	}
	l.setText(r.source, append(out, t[done:]...))
	return next
}

// Pack puts the line into a JSON object, together with labels, which leave the stream, and
// values.
type Pack struct {
	Labels          []string
	IngestTimestamp bool // the line gets the time at which this is done
}

func (s Pack) names(n *names) { n.reads(s.Labels...) }

func (s Pack) compile(b *builder) error {
	d := &pack{labels: slices.Compact(slices.Sorted(slices.Values(s.Labels))), now: s.IngestTimestamp}
	d.drop = fixed{b.move(), func(lb *labels.Builder) { lb.Del(d.labels...) }}
	for _, name := range d.labels {
		d.slots = append(d.slots, b.slot(name))
	}
	b.add(d)
	return nil
}

type pack struct {
	labels []string // sorted
	slots  []int
	now    bool
	drop   fixed // takes the labels out of the stream
}

func (p *pack) do(l *line) verdict {
	out := append(l.w.draft[:0], '{')
	for i, name := range p.labels {
		t, ok := l.text(p.slots[i])
		if v := l.set.stream.Labels.Get(name); v != "" {
			t, ok = []byte(v), true
		}
		if !ok {
			continue
		}
		out = append(fields.Quote(out, []byte(name)), ':')
		out = append(fields.Quote(out, t), ',')
	}
	out = append(fields.Quote(append(out, `"_entry":`...), l.entry.Line), '}')
	l.w.draft = out
	l.entry.Line = l.w.store(out)
	if p.now {
		l.entry.Time = l.w.stamp()
	}
	return p.drop.do(l)
}
