package process

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/logs/process/regex"
	"github.com/divvy-collector/divvy/logs/process/selector"
)

// Drop drops lines for which all of its conditions hold.
type Drop struct {
	Reason     string // label of the metric that counts them
	Source     string // names of values, separated by commas; "": the line
	Value      string // that the values have to be, joined by Separator
	Separator  string
	Expression string        // regular expression that the values, or the line, have to match
	OlderThan  time.Duration // 0: of any age
	LongerThan int64         // bytes; 0: of any length
}

func (s Drop) names(n *names) {
	if s.Source != "" {
		n.reads(strings.Split(s.Source, ",")...)
	}
}

func (s Drop) compile(b *builder) error {
	switch {
	case s.Source == "" && s.Value == "" && s.Expression == "" && s.OlderThan == 0 && s.LongerThan == 0:
		return errors.New("there is no condition, which would drop every line: set expression, source, older_than or longer_than")
	case s.Value != "" && s.Source == "":
		return errors.New("value needs source, the name of the value to compare; to look for text in the line use expression")
	case s.Value != "" && s.Expression != "":
		return errors.New("value and expression exclude each other: set one of them")
	}
	d := &drop{dropper: b.dropper(s.Reason), value: s.Value, separator: s.Separator, olderThan: s.OlderThan, longerThan: int(s.LongerThan)}
	if s.Source != "" {
		for name := range strings.SplitSeq(s.Source, ",") {
			d.slots = append(d.slots, b.slot(name))
		}
	}
	if s.Expression != "" {
		re, err := regex.Compile(s.Expression)
		if err != nil {
			return fmt.Errorf("expression: %w", err)
		}
		d.expr = re
	}
	d.simple = len(d.slots) == 1 && s.Value != "" && s.OlderThan == 0 && s.LongerThan == 0
	b.add(d)
	return nil
}

// drop is Drop, compiled.
type drop struct {
	dropper
	slots      []int
	value      string
	separator  string
	expr       *regex.Regexp // nil: none
	olderThan  time.Duration
	longerThan int
	simple     bool // one value is compared, and nothing else
}

func (d *drop) do(l *line) verdict {
	if d.simple { // the usual case, without further questions
		if v := l.get(d.slots[0]); v.kind <= null || string(v.text) != d.value {
			return next
		}
		return d.drop()
	}
	if d.longerThan > 0 && len(l.entry.Line) <= d.longerThan ||
		d.olderThan > 0 && l.w.now().UnixNano()-l.entry.Time <= int64(d.olderThan) ||
		!d.matches(l) {
		return next
	}
	return d.drop()
}

// matches reports whether the conditions for text hold.
func (d *drop) matches(l *line) bool {
	switch {
	case len(d.slots) == 0:
		return d.expr == nil || d.expr.Match(l.entry.Line)
	case d.expr == nil && d.value == "":
		for _, slot := range d.slots {
			if l.get(slot).kind == missing {
				return false
			}
		}
		return true
	}
	t, ok := d.joined(l)
	if d.expr != nil {
		return ok && d.expr.Match(t)
	}
	return ok && string(t) == d.value
}

// joined returns the values that there are; false: one of them says nothing.
func (d *drop) joined(l *line) ([]byte, bool) {
	if len(d.slots) == 1 {
		v := l.get(d.slots[0])
		return v.text, v.kind != null
	}
	out := l.w.draft[:0]
	first := true
	for _, slot := range d.slots {
		v := l.get(slot)
		if v.kind == null {
			return nil, false
		}
		if v.kind == missing {
			continue
		}
		if !first {
			out = append(out, d.separator...)
		}
		out, first = append(out, v.text...), false
	}
	l.w.draft = out
	return out, true
}

// Match sends the lines that a selector chooses through stages of their own, or drops them.
// Other lines go on after those; the order of lines stays.
type Match struct {
	Selector string
	Action   string // keep or drop
	Reason   string // label of the metric that counts dropped lines
	Stages   []Stage
}

func (s Match) names(n *names) {
	for _, inner := range s.Stages {
		inner.names(n)
	}
}

func (s Match) compile(b *builder) error {
	if s.Selector == "" {
		return errors.New(`selector is empty: name the labels of the lines that are meant, such as "{job=\"shop\"}"`)
	}
	sel, err := selector.Parse(s.Selector)
	if err != nil {
		return fmt.Errorf("selector: %w", err)
	}
	d := &match{dropper: b.dropper(s.Reason), sel: sel, step: len(b.steps), mark: b.marks, drops: s.Action == "drop"}
	switch {
	case s.Action != "keep" && s.Action != "drop":
		return fmt.Errorf("action %q is unknown: use keep or drop", s.Action)
	case d.drops && len(s.Stages) > 0:
		return errors.New(`action "drop" takes no stages: the lines go nowhere`)
	case !d.drops && len(s.Stages) == 0:
		return errors.New(`there are no stages for the lines that match: write some, or set action = "drop"`)
	}
	b.marks++
	at := b.add(d)
	if err := b.stages(s.Stages); err != nil {
		return err
	}
	b.steps[at].after = len(b.steps)
	return nil
}

// match is Match, compiled.
type match struct {
	dropper
	sel   *selector.Selector
	step  int
	mark  int // where label sets remember whether they are chosen
	drops bool
}

// What a label set remembers of a selector.
const (
	unknown int32 = iota
	chosen
	others
)

func (m *match) do(l *line) verdict {
	mark := &l.set.marks[m.mark]
	is := mark.Load()
	if is == unknown {
		if is = others; m.sel.Labels(l.set.stream.Labels) {
			is = chosen
		}
		mark.Store(is)
	}
	switch {
	case is == others || !m.sel.Line(l.entry.Line):
		return skip
	case m.drops:
		return m.drop()
	}
	l.w.tally.steps[m.step].matched++
	return next
}

// Sampling keeps a share of the lines, by chance.
type Sampling struct {
	Rate   float64 // from 0 to 1
	Reason string  // label of the metric that counts dropped lines
}

func (s Sampling) names(*names) {}

func (s Sampling) compile(b *builder) error {
	if !(s.Rate >= 0 && s.Rate <= 1) {
		return fmt.Errorf("rate is %v: it is the share of lines to keep, from 0 to 1", s.Rate)
	}
	b.add(&sampling{b.dropper(s.Reason), s.Rate})
	return nil
}

type sampling struct {
	dropper
	rate float64
}

func (s *sampling) do(*line) verdict {
	if rand.Float64() < s.rate {
		return next
	}
	return s.drop()
}
