package process

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/regexprefix"
	"github.com/divvy-collector/divvy/logs/process/linematch"
)

// Drop drops lines for which all of its conditions hold.
type Drop struct {
	Reason     string // label of the metric that counts dropped lines
	Source     string // names of values, separated by commas; "": the line
	Value      string // must equal the values, joined by Separator
	Separator  string
	Expression string        // regular expression that the values, or the line, have to match
	OlderThan  time.Duration // 0: of any age
	LongerThan int64         // bytes; 0: of any length
}

func (s Drop) declareValues(n *valueUsage) {
	if s.Source != "" {
		n.markRead(strings.Split(s.Source, ",")...)
	}
}

func (s Drop) compile(b *builder) error {
	hasTextCondition := s.Source != "" || s.Value != "" || s.Expression != ""
	hasThreshold := s.OlderThan != 0 || s.LongerThan != 0
	switch {
	case !hasTextCondition && !hasThreshold:
		return errors.New("there is no condition, which would drop every line: " +
			"set expression, source, older_than or longer_than")
	case s.Value != "" && s.Source == "":
		return errors.New("value needs source, the name of the value to compare; " +
			"to look for text in the line use expression")
	case s.Value != "" && s.Expression != "":
		return errors.New("value and expression exclude each other: set one of them")
	}

	d := &dropStage{
		dropCounter: b.newDropCounter(s.Reason),
		value:       s.Value,
		separator:   s.Separator,
		olderThan:   s.OlderThan,
		longerThan:  int(s.LongerThan),
	}
	if s.Source != "" {
		for name := range strings.SplitSeq(s.Source, ",") {
			d.slots = append(d.slots, b.findSlot(name))
		}
	}
	if s.Expression != "" {
		re, err := linematch.Compile(s.Expression)
		if err != nil {
			return fmt.Errorf("expression: %w", err)
		}
		d.expr = re
		d.prefixes = regexprefix.New(s.Expression)
	}

	d.simple = len(d.slots) == 1 && s.Value != "" && !hasThreshold
	b.addStep(d)
	return nil
}

type dropStage struct {
	dropCounter
	slots      []int
	value      string
	separator  string
	expr       *linematch.Regexp   // nil: none
	prefixes   *regexprefix.Finder // of expr
	olderThan  time.Duration
	longerThan int
	simple     bool // the only condition compares one value
}

func (d *dropStage) processLine(l *line) verdict {
	if d.simple { // fast path for the common case
		if v := l.getValue(d.slots[0]); v.kind <= kindNull || string(v.text) != d.value {
			return nextStep
		}
		return d.dropLine()
	}

	isTooShort := d.longerThan > 0 && len(l.entry.Line) <= d.longerThan
	if isTooShort {
		return nextStep
	}

	isTooRecent := d.olderThan > 0 && l.measureAge() <= int64(d.olderThan)
	if isTooRecent || !d.matchesText(l) {
		return nextStep
	}
	return d.dropLine()
}

// measureAge returns the age of the line in nanoseconds.
func (l *line) measureAge() int64 {
	if replayTime := *l.w.prog.p.replayTime; replayTime != nil {
		return replayTime() - l.entry.Time
	}
	return l.w.now().UnixNano() - l.entry.Time
}

// matchesText reports whether the source, value and expression conditions hold.
func (d *dropStage) matchesText(l *line) bool {
	switch {
	case len(d.slots) == 0:
		return d.expr == nil || d.expr.Match(l.entry.Line)
	case d.expr == nil && d.value == "":
		for _, slot := range d.slots {
			if l.getValue(slot).kind == kindMissing {
				return false
			}
		}
		return true
	}

	t, ok := d.joinValues(l)
	if d.expr != nil {
		return ok && d.expr.Match(t)
	}
	return ok && string(t) == d.value
}

// joinValues joins the source values that exist. It returns false if one of them is null.
func (d *dropStage) joinValues(l *line) ([]byte, bool) {
	if len(d.slots) == 1 {
		v := l.getValue(d.slots[0])
		return v.text, v.kind != kindNull
	}

	out := l.w.scratch[:0]
	first := true
	for _, slot := range d.slots {
		v := l.getValue(slot)
		if v.kind == kindNull {
			return nil, false
		}
		if v.kind == kindMissing {
			continue
		}

		if !first {
			out = append(out, d.separator...)
		}
		out = append(out, v.text...)
		first = false
	}

	l.w.scratch = out
	return out, true
}

// Match sends the lines that match a selector through nested stages, or drops them. Other lines
// skip the nested stages. The order of lines is preserved. As at the start of a pipeline, the labels of a
// matching line replace the values with their names.
type Match struct {
	Selector string
	Action   string // keep or drop
	Reason   string // label of the metric that counts dropped lines
	Stages   []Stage
}

func (m Match) declareValues(n *valueUsage) {
	for _, inner := range m.Stages {
		inner.declareValues(n)
	}
}

func (m Match) compile(b *builder) error {
	if m.Selector == "" {
		return errors.New(`selector is empty: name the labels of the lines to match, such as "{job=\"shop\"}"`)
	}
	sel, err := linematch.ParseSelector(m.Selector)
	if err != nil {
		return fmt.Errorf("selector: %w", err)
	}

	d := &matchStage{
		dropCounter: b.newDropCounter(m.Reason),
		sel:         sel,
		step:        len(b.steps),
		index:       b.numSelectors,
		drops:       m.Action == "drop",
	}
	switch {
	case m.Action != "keep" && m.Action != "drop":
		return fmt.Errorf("action %q is unknown: use keep or drop", m.Action)
	case d.drops && len(m.Stages) > 0:
		return errors.New(`action "drop" takes no stages: matching lines are dropped`)
	case !d.drops && len(m.Stages) == 0:
		return errors.New(`there are no stages for the lines that match: write some, or set action = "drop"`)
	}

	b.numSelectors++
	at := b.addStep(d)
	if err := b.compileStages(m.Stages); err != nil {
		return err
	}
	b.steps[at].after = len(b.steps)
	return nil
}

type matchStage struct {
	dropCounter
	sel   *linematch.Selector
	step  int
	index int // in labelSet.selectorResults
	drops bool
}

// The results of a selector, as cached in a label set.
const (
	selectorUnknown int32 = iota
	selectorMatched
	selectorUnmatched
)

func (m *matchStage) processLine(l *line) verdict {
	cached := &l.set.selectorResults[m.index]
	result := cached.Load()
	if result == selectorUnknown {
		result = selectorUnmatched
		if m.sel.Labels(l.set.stream.Labels) {
			result = selectorMatched
		}
		cached.Store(result)
	}

	switch {
	case result == selectorUnmatched || !m.sel.Line(l.entry.Line):
		return skipNested
	case m.drops:
		return m.dropLine()
	}

	l.w.counts.steps[m.step].matched++
	l.copyLabelsToValues()
	return nextStep
}

// Sampling keeps a random fraction of the lines.
type Sampling struct {
	Rate   float64 // from 0 to 1
	Reason string  // label of the metric that counts dropped lines
}

func (s Sampling) declareValues(*valueUsage) {}

func (s Sampling) compile(b *builder) error {
	if !(s.Rate >= 0 && s.Rate <= 1) {
		return fmt.Errorf("rate is %v: it is the share of lines to keep, from 0 to 1", s.Rate)
	}

	b.addStep(&samplingStage{b.newDropCounter(s.Reason), s.Rate})
	return nil
}

type samplingStage struct {
	dropCounter
	rate float64
}

func (s *samplingStage) processLine(l *line) verdict {
	if drawFraction(l) < s.rate {
		return nextStep
	}
	return s.dropLine()
}

// drawFraction returns a random number below 1. In a replay it follows from the line's position, so
// that two configurations keep the same lines.
func drawFraction(l *line) float64 {
	if *l.w.prog.p.replayTime == nil {
		return rand.Float64()
	}

	l.entry.Branch++ // the next sampling stage decides independently
	return rand.New(rand.NewPCG(uint64(cmp.Or(l.entry.At, l.entry.Time)), uint64(l.entry.Branch))).Float64()
}
