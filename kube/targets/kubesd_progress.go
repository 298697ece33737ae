package targets

import (
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/kube/watch"
)

const (
	// ProgressInterval is the time between two calls of Progress.IsComplete while no groups arrive.
	ProgressInterval = 50 * time.Millisecond

	// SilenceTimeout is the time without groups after which a discoverer has sent all of them.
	SilenceTimeout = 5 * time.Second
)

// A Progress detects when a discoverer has sent a group for each object of its first list.
type Progress struct {
	leases     []*watch.Lease
	received   map[string]bool // keys of the objects whose groups came before the list was known
	missing    map[string]bool // keys of the objects without a group; nil: the list is not known yet
	lastGroup  time.Time
	isComplete bool
}

// NewProgress returns the Progress of a discoverer that reads the result of Scope.LeaseWatches.
// Without leases, the first batch is complete.
func NewProgress(leases []*watch.Lease) *Progress {
	return &Progress{leases: leases, received: map[string]bool{}, lastGroup: time.Now()}
}

// Record notes a batch. The source of a group is its role, a slash and the key of its object.
func (p *Progress) Record(batch []*targetgroup.Group) {
	p.lastGroup = time.Now()
	p.isComplete = p.isComplete || len(p.leases) == 0

	for _, g := range batch {
		if g == nil || p.isComplete {
			continue
		}

		_, key, _ := strings.Cut(g.Source, "/")
		delete(p.missing, key)
		if p.missing == nil {
			p.received[key] = true
		}
	}
}

// IsComplete reports whether all groups have arrived, or no more will.
func (p *Progress) IsComplete() bool {
	if p.isComplete || slices.ContainsFunc(p.leases, func(l *watch.Lease) bool { return !l.Seen() }) {
		return p.isComplete
	}

	if p.missing == nil && len(p.leases) > 0 {
		p.missing = map[string]bool{}
		p.lastGroup = time.Now()
		for _, key := range p.leases[0].GetStore().ListKeys() {
			if !p.received[key] {
				p.missing[key] = true
			}
		}
	}

	hasAllGroups := len(p.leases) > 0 && len(p.missing) == 0
	if hasAllGroups || time.Since(p.lastGroup) > SilenceTimeout {
		*p = Progress{isComplete: true} // an emptied map keeps its memory
	}
	return p.isComplete
}

// IsDenied reports whether the API server has permanently rejected the first list of a lease.
func IsDenied(leases []*watch.Lease) bool {
	return slices.ContainsFunc(leases, func(l *watch.Lease) bool { return !l.Seen() && l.Denied() })
}
