package deliver

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

const (
	// conflictTTL is the time for which a conflict counts without new evidence.
	conflictTTL = time.Minute

	// widespreadGroups is the number of groups in conflict from which others are assumed to be
	// in conflict too, when the budget for examining them has ended.
	widespreadGroups = 100
)

// A conflictSet holds the groups of series that have a second writer, such as the targets that both
// sides of a network split scrape. It is safe for concurrent use.
type conflictSet struct {
	mu      sync.Mutex
	byGroup map[uint64]conflict
	ongoing int
	swept   time.Time

	probeLimiter  *rate.Limiter // of rejected probes
	canaryLimiter *rate.Limiter // of requests with canaries, which is about one per group
}

func newConflictSet() *conflictSet {
	return &conflictSet{probeLimiter: rate.NewLimiter(10, 50), canaryLimiter: rate.NewLimiter(100, 5000)}
}

// A conflict is the state of one group.
type conflict struct {
	ongoing   bool
	until     int64 // time of the newest rejected sample, Unix ms
	confirmed time.Time
	probed    time.Time
}

// countOngoing returns the number of groups in conflict. It also forgets old conflicts.
func (c *conflictSet) countOngoing() int {
	c.mu.Lock()
	defer c.mu.Unlock()

	if len(c.byGroup) > 0 && time.Since(c.swept) > conflictTTL/4 {
		c.swept = time.Now()
		maps.DeleteFunc(c.byGroup, func(_ uint64, x conflict) bool {
			expired := time.Since(x.confirmed) > conflictTTL
			if expired && x.ongoing {
				c.ongoing--
			}
			return expired
		})
	}
	return c.ongoing
}

// updateGroup changes the conflict of a group.
func (c *conflictSet) updateGroup(group uint64, change func(*conflict)) {
	c.mu.Lock()
	defer c.mu.Unlock()

	x := c.byGroup[group]
	if x.ongoing {
		c.ongoing--
	}
	change(&x)
	if x.ongoing {
		c.ongoing++
	}

	if c.byGroup == nil {
		c.byGroup = map[uint64]conflict{}
	}
	c.byGroup[group] = x
}

// confirmGroup records that the group of q is in conflict. It reports whether that is new.
func (c *conflictSet) confirmGroup(q Piece) (isNew bool) {
	c.updateGroup(q.Group, func(x *conflict) {
		isNew = x.confirmed.IsZero()
		x.ongoing = true
		x.until = max(x.until, q.Time)
		x.confirmed = time.Now()
	})
	return isNew
}

// extendGroup extends the conflict of a group to its rejected pieces. Only a canary among them
// confirms the conflict.
func (c *conflictSet) extendGroup(group []Piece) {
	newest := findNewest(group)
	if slices.ContainsFunc(group, isCanary) {
		c.confirmGroup(newest)
		return
	}
	c.updateGroup(newest.Group, func(x *conflict) { x.until = max(x.until, newest.Time) })
}

// endGroups records that the groups of p have one writer again.
func (c *conflictSet) endGroups(p []Piece) {
	for _, group := range splitByGroup(p) {
		c.updateGroup(group[0].Group, func(x *conflict) { x.ongoing = false })
	}
}

// findEnd returns the time up to which the samples of a group are in conflict.
func (c *conflictSet) findEnd(group uint64) (until int64, known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	x, known := c.byGroup[group]
	return x.until, known
}

// partitionOngoing returns the pieces of groups in conflict, and the others.
func (c *conflictSet) partitionOngoing(p []Piece) (conflicting, others []Piece) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return partition(p, func(q Piece) bool { return c.byGroup[q.Group].ongoing })
}

// sortByProbe sorts groups so that the least recently probed is first.
func (c *conflictSet) sortByProbe(groups [][]Piece) {
	c.mu.Lock()
	defer c.mu.Unlock()

	slices.SortStableFunc(groups, func(a, b []Piece) int {
		return c.byGroup[a[0].Group].probed.Compare(c.byGroup[b[0].Group].probed)
	})
}

func partition(p []Piece, matches func(Piece) bool) (yes, no []Piece) {
	for _, q := range p {
		if matches(q) {
			yes = append(yes, q)
		} else {
			no = append(no, q)
		}
	}
	return yes, no
}

func isCanary(q Piece) bool { return q.Canary }

// splitByGroup returns the pieces of each group.
func splitByGroup(p []Piece) [][]Piece { return splitBy(p, func(q Piece) uint64 { return q.Group }) }

// findNewest returns the piece with the latest time.
func findNewest(p []Piece) Piece {
	return slices.MaxFunc(p, func(a, b Piece) int { return cmp.Compare(a.Time, b.Time) })
}

// sortBySeries sorts p by the hashes of its series, which follow no pattern of labels.
func sortBySeries(p []Piece) {
	slices.SortFunc(p, func(a, b Piece) int { return cmp.Compare(a.Series, b.Series) })
}
