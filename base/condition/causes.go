package condition

import (
	"cmp"
	"slices"
	"time"
)

// A Cause is a series of failures with the same subject, status and reason.
type Cause struct {
	Failure // the latest one

	Subject string    `json:"subject,omitempty"`
	Reason  string    `json:"reason,omitempty"` // see FindReason
	Count   int64     `json:"count"`
	Since   time.Time `json:"since"`
	Latest  time.Time `json:"latest"`
}

// maxCauses bounds a list whose subjects and reasons come from other programs.
const maxCauses = 16

// Causes has the latest causes of failures, so that a frequent one does not hide the others. It is immutable.
type Causes []Cause

// With returns the list with further failures. A cause begins anew after the given pause.
func (list Causes) With(c Cause, pause time.Duration) Causes {
	c.Since = cmp.Or(c.Since, c.Latest)

	merged := make(Causes, 0, len(list)+1)
	for _, old := range list {
		switch {
		case c.Latest.Sub(old.Latest) >= pause:
		case old.Subject == c.Subject && old.Status == c.Status && old.Reason == c.Reason:
			c = old.plus(c)
		default:
			merged = append(merged, old)
		}
	}

	merged = append(merged, c)
	return merged[max(len(merged)-maxCauses, 0):]
}

func (c Cause) plus(newer Cause) Cause {
	if newer.Latest.Before(c.Latest) {
		c, newer = newer, c
	}

	newer.Count += c.Count
	newer.Example = cmp.Or(newer.Example, c.Example)
	if c.Since.Before(newer.Since) {
		newer.Since = c.Since
	}
	return newer
}

// ListRecent returns the causes that have occurred within EventPeriod.
func (list Causes) ListRecent(now time.Time) Causes {
	return slices.DeleteFunc(slices.Clone(list), func(c Cause) bool { return now.Sub(c.Latest) >= EventPeriod })
}
