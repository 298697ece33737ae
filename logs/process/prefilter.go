package process

import (
	"unsafe"

	"github.com/divvy-collector/divvy/logs/process/linematch"
)

// A skippableStage has no effect on a line that does not match an expression, so the stage and its
// nested steps can be skipped.
type skippableStage interface {
	// requiredRegexp returns the expression, or nil if the stage may affect any line.
	requiredRegexp() *linematch.Regexp
}

func (d *dropStage) requiredRegexp() *linematch.Regexp {
	if len(d.slots) > 0 {
		return nil
	}
	return d.expr
}

func (s *regexStage) requiredRegexp() *linematch.Regexp {
	if s.source != lineSlot {
		return nil
	}
	return s.expr
}

func (m *matchStage) requiredRegexp() *linematch.Regexp { return m.sel.Needs() }

// A prefilter allows a step to be skipped without running it. Most stages only search a line, so
// the line is searched once for all of them.
type prefilter struct {
	screen *linematch.Screen // nil: the step always runs
	bit    uint64            // of the step in screen
	skipTo int               // the next step to run if no expression in screen can match
}

const (
	minPrefilterSteps = 4  // a prefilter does not pay off for fewer steps
	maxPrefilterSteps = 64 // the capacity of a linematch.Screen
)

// assignPrefilters sets the prefilters of steps[from:], excluding nested steps.
func assignPrefilters(steps []step, from int) {
	var list []int
	var exprs []*linematch.Regexp
	finish := func() {
		if len(list) >= minPrefilterSteps {
			shared := linematch.NewScreen(exprs)
			for i, at := range list {
				steps[at].prefilter = prefilter{screen: shared, bit: 1 << i, skipTo: steps[at].after}
			}

			for i := len(list) - 2; i >= 0; i-- {
				if s := &steps[list[i]]; s.after == list[i+1] {
					s.skipTo = steps[list[i+1]].skipTo
				}
			}
		}
		list = nil
		exprs = nil
	}

	for i := from; i < len(steps); i = steps[i].after {
		w, ok := steps[i].compiledStage.(skippableStage)
		if !ok {
			continue
		}

		if expr := w.requiredRegexp(); expr != nil && expr.CanScreen() {
			list = append(list, i)
			exprs = append(exprs, expr)
		}
		if len(list) == maxPrefilterSteps {
			finish()
		}
	}
	finish()
}

// A prefilterResult caches the result of a linematch.Screen for one text.
type prefilterResult struct {
	screen *linematch.Screen
	text   *byte
	size   int
	hits   uint64
}

// findSkipTarget returns the next step to run if s can be skipped for line, and 0 otherwise.
func (r *prefilterResult) findSkipTarget(s *step, line []byte) int {
	if text := unsafe.SliceData(line); r.screen != s.screen || r.text != text || r.size != len(line) {
		*r = prefilterResult{s.screen, text, len(line), s.screen.Find(line)}
	}

	switch {
	case r.hits == 0:
		return s.skipTo
	case r.hits&s.bit == 0:
		return s.after
	}
	return 0
}
