package process

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/logs/process/extract"
	"github.com/divvy-collector/divvy/logs/process/linematch"
)

// Multiline joins lines into blocks, such as stack traces. A block starts with a line that matches
// Firstline, and has that line's time, labels and values. Lines before the first match pass
// unchanged.
type Multiline struct {
	Firstline    string
	MaxLines     uint64        // further lines start another block; 0: no limit
	MaxWaitTime  time.Duration // how long to wait for more lines
	TrimNewlines bool          // removes trailing line breaks from each line
}

func (m Multiline) declareValues(*valueUsage) {}

func (m Multiline) compile(b *builder) error {
	if m.Firstline == "" {
		return errors.New(`firstline is empty: write an expression that first lines match, such as "^\\S"`)
	}
	re, err := linematch.Compile(m.Firstline)
	if err != nil {
		return fmt.Errorf("firstline: %w", err)
	}
	if m.MaxWaitTime < 0 {
		return errors.New("max_wait_time must not be negative")
	}

	b.addStep(&multilineStage{cfg: m, first: re, joiner: b.registerJoiner("multiline")})
	return nil
}

type multilineStage struct {
	cfg    Multiline
	first  *linematch.Regexp
	joiner int
}

func (m *multilineStage) processLine(l *line) verdict {
	w := l.w
	if w.partition == nil {
		return nextStep
	}

	b := w.findBlock(m.joiner, l)
	if m.first.Match(l.entry.Line) {
		if b != nil {
			w.emitBlock(b)
		}
		b = w.startBlock(m.joiner, l, m.cfg.MaxWaitTime)
	} else if b == nil {
		return nextStep
	}

	t := l.entry.Line
	if m.cfg.TrimNewlines {
		t = bytes.TrimRight(t, "\r\n")
	}
	w.appendToBlock(b, l, "\n", t)

	hasMaxLines := m.cfg.MaxLines > 0 && uint64(b.lines) >= m.cfg.MaxLines
	if hasMaxLines || w.isBlockFull(b) {
		w.emitBlock(b)
		w.startBlock(m.joiner, &b.first, m.cfg.MaxWaitTime)
	}
	return consumed
}

// SplitJSON emits a line for each element of a JSON array. Other lines pass unchanged.
type SplitJSON struct{ Source string } // "": the line

func (s SplitJSON) declareValues(n *valueUsage) {
	if s.Source != "" {
		n.markRead(s.Source)
	}
}

func (s SplitJSON) compile(b *builder) error {
	b.addStep(&splitJSONStage{
		dropCounter: b.newDropCounter("split_json_empty"),
		source:      b.findSourceSlot(s.Source),
		after:       len(b.steps) + 1,
	})
	return nil
}

type splitJSONStage struct {
	dropCounter
	source int
	after  int // the step after this one
}

func (s *splitJSONStage) processLine(l *line) verdict {
	t, ok := l.getMaskedText(s.source)
	if !ok {
		return nextStep
	}

	list, ok := extract.Elements(nil, t)
	if !ok {
		return nextStep
	}
	if len(list) == 0 {
		return s.dropLine()
	}

	for _, element := range list {
		c := l.openCopy()
		c.entry.Line = element
		l.w.runSteps(c, s.after)
		l.w.closeLine()
	}
	return consumed
}
