package pipeline

import (
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A changeQueue collects the reasons to evaluate nodes again: new exports, and checks of transient
// defects. Repeated exports of an instance share one entry, so adding never blocks. It is safe for
// concurrent use.
type changeQueue struct {
	wake chan struct{} // signals new entries in dirty or dueRechecks

	mu          sync.Mutex
	dirty       map[*instance]time.Time // instances that have exported, with the time of the first export
	rechecks    map[*node]bool          // nodes whose defects will be checked again
	dueRechecks []*node                 // nodes whose recheck timer has fired
}

func newChangeQueue() *changeQueue {
	return &changeQueue{
		wake:     make(chan struct{}, 1),
		dirty:    map[*instance]time.Time{},
		rechecks: map[*node]bool{},
	}
}

// markDirty records that i has exported.
func (q *changeQueue) markDirty(i *instance) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if _, isDirty := q.dirty[i]; !isDirty {
		q.dirty[i] = time.Now()
	}
	q.wakeUp()
}

// scheduleRecheck schedules an evaluation of n after recheckInterval.
func (q *changeQueue) scheduleRecheck(n *node) {
	q.mu.Lock()
	defer q.mu.Unlock()

	if q.rechecks[n] {
		return
	}
	q.rechecks[n] = true

	time.AfterFunc(recheckInterval, func() {
		q.mu.Lock()
		defer q.mu.Unlock()

		delete(q.rechecks, n)
		q.dueRechecks = append(q.dueRechecks, n)
		q.wakeUp()
	})
}

// wakeUp makes Run call propagateExports.
func (q *changeQueue) wakeUp() { syncs.Notify(q.wake) }

// drain empties the queue and returns the nodes of t to evaluate: the dependants of the instances
// that have exported, and the nodes whose defects are due for a check. It drops the entries that are
// not in t, and records in wait how long each export has waited. needsReload is true if an import
// has exported.
func (q *changeQueue) drain(t *tree, wait prometheus.Observer) (work *evalQueue, needsReload bool) {
	q.mu.Lock()
	defer q.mu.Unlock()

	work = &evalQueue{queued: map[*node]bool{}}
	for inst, since := range q.dirty {
		n := t.byID(inst.id)
		if n == nil || n.inst != inst {
			continue
		}

		wait.Observe(time.Since(since).Seconds())
		work.add(t.dependants[n])
		if n.Role == graph.Import {
			needsReload = true
		}
	}
	clear(q.dirty)

	work.add(slices.DeleteFunc(q.dueRechecks, func(n *node) bool { return t.byID(n.id) != n }))
	q.dueRechecks = nil
	return work, needsReload
}
