package accounting

import "time"

// LossPeriod is how long a loss of any kind is reported after its last item.
const LossPeriod = 2 * time.Minute

// An Episode is a series of failures that are less than LossPeriod apart. The zero value has none.
type Episode struct {
	Since  time.Time
	Latest time.Time
	Count  int64
}

// Add adds n failures. After a pause of LossPeriod, they begin a new episode.
func (e *Episode) Add(n int64, at time.Time) {
	if !e.IsRecent(at) {
		*e = Episode{Since: at}
	}
	e.Latest = at
	e.Count += n
}

// IsRecent reports whether the last failure is less than LossPeriod old.
func (e *Episode) IsRecent(now time.Time) bool { return e.Count > 0 && now.Sub(e.Latest) < LossPeriod }
