package quarantine

import (
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
)

const (
	// maxStrikes sets a target aside. The first death records no strike, so the target ends three processes.
	maxStrikes = 2

	// Each retry may end a process, which Kubernetes restarts after at most five minutes. An innocent
	// target waits for the first retry.
	minBackoff = 5 * time.Minute
	maxBackoff = 6 * time.Hour

	// doubtPeriod is how long before a strike the crashes of a node count against it. A loop of them that
	// has ended earlier has not caused the strike.
	doubtPeriod = 3 * time.Minute

	// sheetLifetime is how long a sheet without marks, or with only single strikes, is kept after its last
	// change. It spans minCrashes restarts at the longest delay of Kubernetes.
	sheetLifetime = 30 * time.Minute

	// markLifetime applies to the other marks. It exceeds maxBackoff, so a retry finds the earlier strikes.
	markLifetime = 24 * time.Hour
)

// A mark records that a process has begun to read a response, or with no Strikes, that the target is cleared.
type mark struct {
	Target
	Strikes int       `json:"strikes"`
	At      time.Time `json:"at"`

	IsRelease bool `json:"release,omitempty"` // an operator has cleared it, and not a response
}

// A sheet has the marks of one process. Its slices are never changed in place.
type sheet struct {
	Node       string    `json:"node"`
	Version    int       `json:"version"` // rises with each change
	ChangedAt  time.Time `json:"changed_at"`
	HasStopped bool      `json:"stopped,omitempty"` // the process has ended normally

	Reading []mark `json:"reading,omitempty"`
	Cleared []mark `json:"cleared,omitempty"`
}

// isNeeded reports whether s can still affect a decision.
func (s sheet) isNeeded(now time.Time) bool {
	isLasting := func(m mark) bool { return m.Strikes != 1 && now.Sub(m.At) < markLifetime }
	return now.Sub(s.ChangedAt) < sheetLifetime || slices.ContainsFunc(slices.Concat(s.Reading, s.Cleared), isLasting)
}

// A board has sheets by the random ID of their process. Its JSON is the format on disk and between nodes.
type board map[string]sheet

// merge adds the later sheets of other, and removes the expired ones except own.
func (b board) merge(other board, own string, now time.Time) {
	for id, s := range other {
		if known, ok := b[id]; !ok || s.Version > known.Version {
			b[id] = s
		}
	}
	maps.DeleteFunc(b, func(id string, s sheet) bool { return id != own && !s.isNeeded(now) })
}

// selectMarked returns the sheets that have marks, and the others for which isWanted is true. Each process
// has a sheet, so whole boards would make the work of a large cluster quadratic.
func (b board) selectMarked(isWanted func(id string, s sheet) bool) board {
	selected := maps.Clone(b)
	maps.DeleteFunc(selected, func(id string, s sheet) bool { return len(s.Reading)+len(s.Cleared) == 0 && !isWanted(id, s) })
	return selected
}

// listCleared returns the latest mark that has cleared each target.
func (b board) listCleared() map[uint64]mark {
	cleared := map[uint64]mark{}
	for _, s := range b {
		for _, m := range s.Cleared {
			if m.At.After(cleared[m.Key].At) {
				cleared[m.Key] = m
			}
		}
	}
	return cleared
}

// listStrikes returns the highest mark of each target since it was last cleared. The responses that the
// process own is reading are no strikes for itself.
func (b board) listStrikes(own string) map[uint64]mark {
	cleared := b.listCleared()
	strikes := map[uint64]mark{}
	for id, s := range b {
		for _, m := range s.Reading {
			if id != own && m.At.After(cleared[m.Key].At) && m.Strikes > strikes[m.Key].Strikes {
				strikes[m.Key] = m
			}
		}
	}
	return strikes
}

// listCrashes returns the sheets of the earlier processes of a node that have not stopped, in the order in which
// they were last heard of.
func (b board) listCrashes(own string, now time.Time) (crashes []sheet) {
	for id, s := range b {
		hasCrashed := id != own && s.Node == b[own].Node && !s.HasStopped
		if hasCrashed && now.Sub(s.ChangedAt) < sheetLifetime {
			crashes = append(crashes, s)
		}
	}

	slices.SortFunc(crashes, func(a, b sheet) int { return a.ChangedAt.Compare(b.ChangedAt) })
	return crashes
}

// findRetry returns until when the target of m is set aside. m has at least maxStrikes.
//
// The target skips only one scrape if its strikes may have another cause:
//   - The node of the process own has several crashes that no target explains. A slow response is read most
//     of the time, so any crash loop soon hits it twice.
//   - Another fatal target was read at the same time.
func (b board) findRetry(m mark, interval time.Duration, own string, now time.Time) time.Time {
	cleared := b.listCleared()
	isSuspect := func(read mark) bool { return read.At.After(cleared[read.Key].At) || cleared[read.Key].IsRelease }

	unexplained := 0
	for _, s := range b.listCrashes(own, now) {
		if m.At.Sub(s.ChangedAt) < doubtPeriod && !slices.ContainsFunc(s.Reading, isSuspect) {
			unexplained++
		}
	}

	pause := backoff.Delay(minBackoff, maxBackoff, m.Strikes-maxStrikes)
	if unexplained >= minCrashes || b.hasOtherCulprit(m, own) {
		pause = min(pause, interval*3/2) // ends between two slots
	}
	return m.At.Add(pause)
}

// hasOtherCulprit reports whether the process that has left m was also reading a target that is set aside too.
func (b board) hasOtherCulprit(m mark, own string) bool {
	strikes := b.listStrikes(own)
	isSame := func(read mark) bool { return read.Key == m.Key && read.At.Equal(m.At) }
	isCulprit := func(read mark) bool { return read.Key != m.Key && strikes[read.Key].Strikes >= maxStrikes }

	for _, s := range b {
		if slices.ContainsFunc(s.Reading, isSame) && slices.ContainsFunc(s.Reading, isCulprit) {
			return true
		}
	}
	return false
}
