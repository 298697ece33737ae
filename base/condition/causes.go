package condition

import (
	"cmp"
	"slices"
	"time"
)

// A Cause is a series of failures with the same subject, status, reason and tenant.
type Cause struct {
	Failure // the latest one

	Subject string    `json:"subject,omitempty"`
	Reason  string    `json:"reason,omitempty"` // see FindReason
	Count   int64     `json:"count"`
	Since   time.Time `json:"since"`
	Latest  time.Time `json:"latest"`
}

// A list is bounded, because its subjects, reasons and tenants come from other programs.
const (
	maxCauses  = 16
	maxTenants = 20 // of one cause
)

// Causes has the latest causes of failures, so that a frequent one does not hide the others. It is immutable.
type Causes []Cause

// With returns the list with further failures. A cause begins anew after the given pause.
func (list Causes) With(c Cause, pause time.Duration) Causes {
	c.Since = cmp.Or(c.Since, c.Latest)

	merged := make(Causes, 0, len(list)+1)
	for _, old := range list {
		switch {
		case c.Latest.Sub(old.Latest) >= pause:
		case old.isLike(c) && old.Tenant == c.Tenant:
			c = old.plus(c)
		default:
			merged = append(merged, old)
		}
	}

	return append(merged, c).trim()
}

// trim removes the oldest entries if the last one has exceeded a bound. Many tenants with one cause do not
// displace another cause.
func (list Causes) trim() Causes {
	if len(list) <= maxCauses {
		return list
	}

	last := list[len(list)-1]
	var causes, tenants int
	for i, c := range list {
		if slices.IndexFunc(list, c.isLike) == i {
			causes++
		}
		if c.isLike(last) {
			tenants++
		}
	}

	switch {
	case tenants > maxTenants:
		oldest := slices.IndexFunc(list, last.isLike)
		return slices.Delete(list, oldest, oldest+1)
	case causes > maxCauses:
		return slices.DeleteFunc(list, list[0].isLike)
	}
	return list
}

// isLike reports whether two causes differ at most in their tenants.
func (c Cause) isLike(other Cause) bool {
	return c.Subject == other.Subject && c.Status == other.Status && c.Reason == other.Reason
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
