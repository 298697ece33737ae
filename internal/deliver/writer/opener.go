package writer

import (
	"sync"
	"time"
)

// maxParallelOpens is the number of queues that an opener creates at a time.
const maxParallelOpens = 8

// An opener creates the queues of a companion's tenants in the background. A lane that waits for the
// syncs of a new queue occupies a sender, so hundreds of them would delay the healthy tenants. It is
// safe for concurrent use.
type opener struct {
	slots   chan struct{} // has an element for each queue that is being created
	pending sync.Map      // has the tenants as keys
}

// openInBackground creates the queue of a tenant whose next attempt follows after wait, or after an
// ordinary backoff. source is the queue that has its records.
func (e *Endpoint) openInBackground(source *queueRunner, tenant string, wait time.Duration) {
	o := &e.opener
	_, isPending := o.pending.LoadOrStore(tenant, true)
	if isPending {
		return
	}

	source.running.Go(func() {
		defer o.pending.Delete(tenant)

		select {
		case o.slots <- struct{}{}:
			defer func() { <-o.slots }()
		case <-source.ctx.Done():
			return
		}

		r, err := e.ensureTenantQueue(tenant)
		if err != nil {
			return // the tenant stays in its lane, and its next failure tries again
		}

		// The queue must not be removed as idle before that attempt.
		backoff := max(wait, e.settings.Load().Delivery.MaxBackoff, time.Minute)
		r.appended.Store(time.Now().Add(backoff))
	})
}
