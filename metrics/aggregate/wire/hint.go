package wire

// A Hint has the knowledge of a sender about the time before a sample. Zero is none.
//
//	start (62 bits) │ SpansGap (1 bit)
type Hint int64

// SpansGap says that the source has delivered nothing in place of the input since its previous sample,
// however old that is. Without it, the increase of a long gap may have counted under other labels.
const SpansGap Hint = 1

// TakesOver says that the rules have just changed, so the inputs that a new gauge lacks are still raw or in
// their former output. It uses a bit of the start, which only counters have.
const TakesOver Hint = 2

// StartedAt returns the hint that a counter was zero, or did not exist, at a positive time.
func StartedAt(t int64) Hint { return Hint(t) << 1 }

// Start returns the argument of StartedAt, or 0.
func (h Hint) Start() int64 { return int64(h >> 1) }
