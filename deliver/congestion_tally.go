package deliver

import (
	"math"
	"time"
)

// memoryTimeouts is the mean time for which a tally remembers a request, in timeouts. It is short
// enough that a round or two in which all requests time out outweigh the responses before them.
const memoryTimeouts = 2

// A tally holds the bytes of recent requests, with exponential decay.
type tally struct {
	processed float64
	timedOut  float64
	at        time.Time
}

// advance lets the tally decay until now.
func (t *tally) advance(now time.Time, timeout time.Duration) {
	memory := memoryTimeouts * max(timeout, minTimeout)
	weight := math.Exp(-now.Sub(t.at).Seconds() / memory.Seconds())

	t.processed *= weight
	t.timedOut *= weight
	t.at = now
}

// wastesLessThan reports whether less than that share of the bytes has timed out.
func (t *tally) wastesLessThan(share float64) bool {
	return t.timedOut < share*(t.processed+t.timedOut)
}
