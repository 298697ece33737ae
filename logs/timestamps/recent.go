package timestamps

import "time"

// maxAge is how far a line may be behind the newest of its stream. By default, Loki rejects older ones.
const maxAge = time.Hour

// A Retainer lets the lines of one request keep the times of their sender where that is safe. A
// repeated request then yields the same times, and receivers store its lines once. The zero value
// is ready. A Retainer is not safe for concurrent use.
type Retainer struct{ history History }

// Retain returns the time for a line that was sent with sent, or false if it needs its arrival time
// because receivers may reject sent. Equal times become distinct. All times are in Unix ns.
func (r *Retainer) Retain(sent, now int64) (ns int64, ok bool) {
	if sent < now-int64(maxAge) || sent > now+int64(MaxSkew) {
		return 0, false
	}
	return r.history.Assign(sent), true
}
