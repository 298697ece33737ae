package process

import (
	"fmt"

	"github.com/divvy-collector/divvy/internal/accounting"
)

// A tally counts the lines of a work since it was last settled. It records only where lines enter
// and leave the list of steps, so a line that passes a step costs nothing.
type tally struct {
	steps     []stepTally // one more than the program has
	forwarded int64
	outside   accounting.Counts // dropped and held lines of replaced programs
	counts    []accounting.Counts
}

type stepTally struct {
	entered  int64 // before the step: new lines, or those that the step before has emitted
	rejoined int64 // before the step, after skipping the steps of a match
	matched  int64 // go into the steps of a match
	gone     int64 // were kept or split
	dropped  int64
	held     int64 // the change of the kept lines
	adopted  int64 // were kept by a replaced program
	errors   int64
	failure  accounting.Failure
}

func newTally(p *program) tally { return tally{steps: make([]stepTally, len(p.steps)+1)} }

// nameSteps returns the names of the program's accounts.
func (p *program) nameSteps() (names []string) {
	for _, place := range p.places {
		names = append(names, fmt.Sprintf("stage %s (%s)", place.place, Name(place.stage)))
	}
	return names
}

// countError counts a line that continues although a step has failed. Only the first error of a
// batch is described, unless the line is watched.
func (l *line) countError(step int, describe func() string) {
	t := &l.w.tally.steps[step]
	if t.errors++; t.errors == 1 || l.w.story != nil {
		t.failure = accounting.Failure{Error: describe(), Example: l.set.stream.Labels.String(), Content: short(l.entry.Line, shownLine)}
	}
}

// countHeld counts a change of the lines in b.
func (w *work) countHeld(b *block, lines int) {
	if b.by != w.prog.main {
		w.tally.outside.Held += int64(lines)
		return
	}
	w.tally.steps[w.prog.keepers[b.keeper].step].held += int64(lines)
}

// commitTally enters the tally in the ledger and resets it. After an error it counts nothing,
// because the lines will come again.
func (w *work) commitTally() {
	t, accounts := &w.tally, w.prog.main.accounts
	if w.err == nil && accounts != nil {
		total := t.computeCounts(w.prog.steps)
		accounts.Add(total, t.counts)
		for i := range t.counts {
			if t.steps[i].errors > 0 {
				accounts.SetFailure(i, t.steps[i].failure)
			}
		}
	}
	clear(t.steps)
	*t = tally{steps: t.steps, counts: t.counts[:0]}
}

// computeCounts fills t.counts, and returns the total.
func (t *tally) computeCounts(steps []step) accounting.Counts {
	total, lines := t.outside, int64(0)
	for i := range steps {
		s := &t.steps[i]
		in := lines + s.entered + s.rejoined
		lines = in - s.gone - s.dropped
		c := accounting.Counts{Dropped: s.dropped, Held: s.held, Errors: s.errors}
		total = total.Plus(c)
		c = completeCounts(c, in, lines+t.steps[i+1].entered)
		c.Held += s.adopted
		t.counts = append(t.counts, c)
		if after := steps[i].after; after > i+1 {
			t.steps[after].rejoined += lines - s.matched
			lines = s.matched
		}
	}
	return completeCounts(total, t.steps[0].entered, t.forwarded)
}

// completeCounts attributes the lines that c does not explain to joining or splitting.
func completeCounts(c accounting.Counts, received, emitted int64) accounting.Counts {
	missing := received - c.Dropped - c.Held - emitted
	c.Merged, c.Created = max(missing, 0), max(-missing, 0)
	c.Out = emitted + c.Merged
	return c
}
