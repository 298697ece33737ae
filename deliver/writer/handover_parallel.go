package writer

import (
	"cmp"
	"errors"
	"fmt"
	"sync"

	"github.com/divvy-collector/divvy/base/supervise"
)

// maxParallelQueues is the number of queues that are handed over or closed at a time. A small queue
// spends that time waiting for syncs. A node serves 16 calls of its peers at a time.
const maxParallelQueues = 12

// forEachInParallel calls f with each item, at most maxParallelQueues times at once.
func forEachInParallel[T any](items []T, f func(T)) {
	slots := make(chan struct{}, maxParallelQueues)

	var wg supervise.Parallel
	for _, item := range items {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			f(item)
		})
	}
	wg.Wait()
}

// groupByTenant returns the queues of each tenant, and the other queues. It keeps
// their order.
func groupByTenant(queues []*queueRunner) (groups [][]*queueRunner, others []*queueRunner) {
	indexes := map[string]int{}
	for _, r := range queues {
		if r.tenantHash == "" {
			others = append(others, r)
			continue
		}

		i, isKnown := indexes[r.tenantHash]
		if !isKnown {
			i = len(groups)
			indexes[r.tenantHash] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], r)
	}
	return groups, others
}

// A successorList holds the peers that have not failed during an export, the best first. It is safe
// for concurrent use.
type successorList struct {
	mu    sync.Mutex
	names []string
	errs  []error
}

// findBest returns the first peer, or the errors of the peers if none is left.
func (l *successorList) findBest() (string, error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if len(l.names) == 0 {
		return "", cmp.Or(errors.Join(l.errs...), errors.New("no peer is known"))
	}
	return l.names[0], nil
}

// remove removes a result of findBest that has failed, unless that has been done.
func (l *successorList) remove(name string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if len(l.names) == 0 || l.names[0] != name {
		return
	}

	l.names = l.names[1:]
	if len(l.errs) < maxPeerErrors {
		l.errs = append(l.errs, fmt.Errorf("%s: %w", name, err))
	}
}
