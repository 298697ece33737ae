package process

import (
	"fmt"

	"github.com/divvy-collector/divvy/base/accounting"
)

// lineCounts counts the lines of a workspace since the last commit. It records only where lines
// enter and leave the list of steps, so a line that passes a step has no cost.
type lineCounts struct {
	steps     []stepCounts // one more than the program has
	forwarded int64
	outside   accounting.Counts // dropped and held lines of replaced programs
	results   []accounting.Counts
}

type stepCounts struct {
	entered  int64 // before the step: new lines, or lines that the previous step emitted
	rejoined int64 // before the step, after skipping the steps of a match
	matched  int64 // go into the steps of a match
	consumed int64 // were buffered or split
	dropped  int64
	held     int64 // the change in the number of buffered lines
	adopted  int64 // were buffered by a replaced program
	hits     int64 // lines that a matcher has matched
	errors   int64
	failure  accounting.Failure
}

func newLineCounts(p *program) lineCounts {
	return lineCounts{steps: make([]stepCounts, len(p.steps)+1)}
}

// nameSteps returns the names of the program's accounts.
func (p *program) nameSteps() (names []string) {
	for _, ref := range p.stageRefs {
		names = append(names, fmt.Sprintf("stage %s (%s)", ref.path, Name(ref.stage)))
	}
	return names
}

// countError counts a line that continues although a step has failed. Only the first error of a
// batch is described, unless the line is watched.
func (l *line) countError(step int, describe func() string) {
	t := &l.w.counts.steps[step]
	t.errors++
	if t.errors == 1 || l.w.trace != nil {
		t.failure = accounting.Failure{
			Error:   describe(),
			Example: l.set.stream.Labels.String(),
			Content: abbreviateText(l.entry.Line, maxShownLine),
		}
	}
}

// countHeld counts a change of the lines in b.
func (w *workspace) countHeld(b *block, lines int) {
	if b.prog != w.prog.main {
		w.counts.outside.Held += int64(lines)
		return
	}
	w.counts.steps[w.prog.joiners[b.joiner].step].held += int64(lines)
}

// commitCounts adds the counts to the ledger and resets them. After an error it only resets them,
// because the lines will be retried.
func (w *workspace) commitCounts() {
	t := &w.counts
	accounts := w.prog.main.accounts
	if w.err == nil {
		total := t.computeCounts(w.prog.steps)
		accounts.Add(total, t.results)
		for i := range t.results {
			if n := t.results[i].Misses; n > 0 {
				w.prog.steps[i].misses.Add(float64(n))
			}
			if t.steps[i].errors > 0 {
				accounts.SetFailure(i, t.steps[i].failure)
			}
		}
	}

	clear(t.steps)
	*t = lineCounts{steps: t.steps, results: t.results[:0]}
}

// computeCounts fills l.results, and returns the total.
func (l *lineCounts) computeCounts(steps []step) accounting.Counts {
	total := l.outside
	lines := int64(0)
	for i := range steps {
		s := &l.steps[i]
		in := lines + s.entered + s.rejoined
		lines = in - s.consumed - s.dropped

		c := accounting.Counts{Dropped: s.dropped, Held: s.held, Errors: s.errors}
		if steps[i].misses != nil {
			c.Misses = in - s.hits
		}
		total = total.Plus(c)
		c = completeCounts(c, in, lines+l.steps[i+1].entered)
		c.Held += s.adopted
		l.results = append(l.results, c)

		if after := steps[i].after; after > i+1 {
			l.steps[after].rejoined += lines - s.matched
			lines = s.matched
		}
	}
	return completeCounts(total, l.steps[0].entered, l.forwarded)
}

// completeCounts attributes the lines that c does not explain to joining or splitting.
func completeCounts(c accounting.Counts, received, emitted int64) accounting.Counts {
	missing := received - c.Dropped - c.Held - emitted
	c.Merged = max(missing, 0)
	c.Created = max(-missing, 0)
	c.Out = emitted + c.Merged
	return c
}
