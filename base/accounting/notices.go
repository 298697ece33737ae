package accounting

import (
	"slices"
	"time"
)

// maxNotices bounds the notices of a component, whose jobs come from discovery.
const maxNotices = 100

// A notice is a fault that a component reports itself.
type notice struct {
	Finding
	until time.Time
}

// SetNotice reports a fault for the duration d, or ends it if d is 0. There is one notice for each job and
// application, for which a recent one with a higher Count has precedence.
func (l *Ledger) SetNotice(f Finding, d time.Duration) {
	if l == nil {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	now := time.Now()
	f.Reason = truncateText(f.Reason)
	f.Latest = now
	f.Since = now

	l.notices = slices.DeleteFunc(l.notices, func(n notice) bool { return !now.Before(n.until) })
	i := slices.IndexFunc(l.notices, func(n notice) bool { return n.Job == f.Job && n.App == f.App })
	if i < 0 {
		if len(l.notices) < maxNotices {
			l.notices = append(l.notices, notice{f, now.Add(d)})
		}
		return
	}

	old := l.notices[i]
	if old.Kind == f.Kind {
		f.Since = old.Since
	}
	if f.Count >= old.Count || old.until.Sub(now) < d/2 {
		l.notices[i] = notice{f, now.Add(d)}
	}
}
