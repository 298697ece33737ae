package sim

import (
	"fmt"
	"time"
)

// lineEvery is the time between two lines of a log or task.
const lineEvery = 250 * time.Millisecond

// A lineCounter counts how often receivers have each line of each log or task.
type lineCounter struct {
	w       *World
	lag     time.Duration // that a line may take to arrive
	arrived [][]int       // by the index of the key, then line
}

func (w *World) newLineCounter(lag time.Duration) lineCounter {
	return lineCounter{w: w, lag: lag, arrived: make([][]int, len(w.keys))}
}

// countLines returns how many lines each source has.
func (l *lineCounter) countLines() int { return int(l.w.now.Sub(l.w.start) / lineEvery) }

// recordArrivals counts the arrival of a key's lines in [from, to).
func (l *lineCounter) recordArrivals(key, from, to int) {
	for len(l.arrived[key]) < to {
		l.arrived[key] = append(l.arrived[key], 0)
	}
	for line := from; line < to; line++ {
		l.arrived[key][line]++
	}
}

// FindBadLine describes the first line that is missing or has arrived more than most times, or returns
// "". It ignores the lines that may still be in transit.
func (l *lineCounter) FindBadLine(most int) string {
	end := l.countLines() - int(l.lag/lineEvery)
	for i, lines := range l.arrived {
		for line := range end {
			if line >= len(lines) || lines[line] == 0 || lines[line] > most {
				return fmt.Sprintf("line %d of key %d, of %s, is missing or duplicated: %v", line, i,
					time.Duration(line)*lineEvery, lines[max(min(line, len(lines))-4, 0):min(line+12, len(lines))])
			}
		}
	}
	return ""
}

// MaxDuplicates returns the largest number of duplicated lines in one log.
func (l *lineCounter) MaxDuplicates() (most int) {
	for _, lines := range l.arrived {
		doubled := 0
		for _, times := range lines {
			if times > 1 {
				doubled++
			}
		}
		most = max(most, doubled)
	}
	return most
}
