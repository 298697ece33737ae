package process

import (
	"unsafe"

	"github.com/divvy-collector/divvy/logs/process/regex"
)

// A skippableStage step does nothing to a line in which an expression has no match: it is as if
// the step and those that belong to it were not there.
type skippableStage interface {
	// requiredRegexp returns the expression; nil: the step may do something to every line.
	requiredRegexp() *regex.Regexp
}

func (d *dropStage) requiredRegexp() *regex.Regexp {
	if len(d.slots) > 0 {
		return nil
	}
	return d.expr
}

func (f *regexStage) requiredRegexp() *regex.Regexp {
	if f.source != lineSlot {
		return nil
	}
	return f.expr
}

func (m *matchStage) requiredRegexp() *regex.Regexp { return m.sel.Needs() }

// prefilter says how a step is passed over without being asked. Most lines are only looked
// at, by one stage after the other: so the line is looked at once for all of them.
type prefilter struct {
	screen *regex.Screen // nil: the step is always asked
	bit    uint64        // of the step in screen
	skipTo int           // the step to go on with if nobody in screen wants the line
}

const (
	minPrefilterSteps = 4  // steps that a screen is worth while for
	maxPrefilterSteps = 64 // steps that it has room for
)

// assignPrefilters gives screens to the steps from one on that belong to the same list.
func assignPrefilters(steps []step, from int) {
	var list []int
	var exprs []*regex.Regexp
	finish := func() {
		if len(list) >= minPrefilterSteps {
			shared := regex.NewScreen(exprs)
			for i, at := range list {
				steps[at].prefilter = prefilter{screen: shared, bit: 1 << i, skipTo: steps[at].after}
			}
			for i := len(list) - 2; i >= 0; i-- {
				if s := &steps[list[i]]; s.after == list[i+1] {
					s.skipTo = steps[list[i+1]].skipTo
				}
			}
		}
		list, exprs = nil, nil
	}
	for i := from; i < len(steps); i = steps[i].after {
		w, ok := steps[i].compiledStage.(skippableStage)
		if !ok {
			continue
		}
		if expr := w.requiredRegexp(); expr != nil && expr.CanScreen() {
			list, exprs = append(list, i), append(exprs, expr)
		}
		if len(list) == maxPrefilterSteps {
			finish()
		}
	}
	finish()
}

// A prefilterResult is what a screen has said of a text.
type prefilterResult struct {
	screen *regex.Screen
	text   *byte
	size   int
	hits   uint64
}

// findSkipTarget returns the step to go on with if s does not want the line, or 0 if it has to be
// asked.
func (k *prefilterResult) findSkipTarget(s *step, line []byte) int {
	if text := unsafe.SliceData(line); k.screen != s.screen || k.text != text || k.size != len(line) {
		*k = prefilterResult{s.screen, text, len(line), s.screen.Find(line)}
	}
	switch {
	case k.hits == 0:
		return s.skipTo
	case k.hits&s.bit == 0:
		return s.after
	}
	return 0
}
