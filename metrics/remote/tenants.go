package remote

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/deliver/writer"
	"github.com/divvy-collector/divvy/internal/runtime/supervise"
	"github.com/divvy-collector/divvy/metrics/remote/wire"
	"github.com/divvy-collector/divvy/queue"
)

// Samples with a tenant go to the companion of an endpoint, which is an endpoint with a queue of its
// own. A commit writes one record for each tenant, so records are small, and those of one tenant are
// merged when they are sent:
//
//	batch ─► by tenant ─► its block ─► commit ─► queue ─► its lane, up to Queue.BatchDeadline ─► HTTP
const (
	// tenantTTL is the time after which an idle tenant no longer counts towards MaxTenants.
	tenantTTL = 15 * time.Minute

	maxTenantFlight = 32 << 20 // bytes of records that wait in lanes

	// tenantAuditEvery is larger than auditEvery, because the pieces of tenants are small.
	tenantAuditEvery = 8 * auditEvery

	// maxWaitingItems2 is the size of a 2.0 record from which merging, which encodes it again, costs
	// more than a request.
	maxWaitingItems2 = 64
)

// newCompanion creates the companion of e, and returns its protocol.
func (e *endpoint) newCompanion(shared *writer.Endpoint) writer.Protocol {
	c := &endpoint{
		Endpoint:     shared,
		key:          e.key,
		metrics:      e.metrics,
		listMetadata: e.listMetadata,
		tenants:      newTenantCounters(),
		failures:     e.failures,
		dataPending:  make(chan struct{}, 1),
		commitNow:    make(chan struct{}, 1),
		commitToken:  make(chan struct{}, 1),
		blocks:       newBlockSet(1, tenantAuditEvery),
	}
	c.blocks.tenants = newTenantBlocks()
	c.config.Store(e.config.Load())
	e.companion = c

	return writer.Protocol{
		Signal: tenantSignal{c},
		Queue: deliver.Config{
			Merges:     kindTenant | wire.KindWrite1,
			AlsoMerges: kindTenant | wire.KindWrite2,
			MaxFlight:  maxTenantFlight,
			Wait:       c.computeWait,
			Splitter:   tenantSplitter{},
		},
		Probe:  c.probe,
		Totals: func() deliver.Totals { return deliver.Totals{} }, // the totals of e include the companion
		Tenant: readTenant,
		Run:    c.runCompanion,
		Flush:  func() error { return c.commit(context.Background()) },
		Stop:   c.stop,
	}
}

// computeWait returns how long a record of a companion may still wait for others.
func (e *endpoint) computeWait(rec queue.Record) time.Duration {
	due := time.UnixMilli(rec.Written)

	isCheapToMerge := rec.Kind == kindTenant|wire.KindWrite1 || rec.Items < maxWaitingItems2
	if isCheapToMerge {
		due = due.Add(e.config.Load().Queue.BatchDeadline)
	}

	// The clock may have been set back since the record was written.
	return min(time.Until(due), e.config.Load().Queue.BatchDeadline)
}

// runCompanion commits samples, sends metadata and removes idle tenants until ctx is done.
func (e *endpoint) runCompanion(ctx context.Context) {
	committer := supervise.NewGroup(ctx)
	defer committer.Wait()
	committer.Go(func() { e.runCommitLoop(ctx.Done()) })

	expiry := time.Tick(time.Minute)
	metadata := time.NewTimer(e.config.Load().Metadata.Interval)
	defer metadata.Stop()

	for {
		select {
		case <-ctx.Done():
			return
		case now := <-expiry:
			e.expireTenants(now)
		case <-metadata.C:
			c := e.config.Load()
			if c.Metadata.Send && e.recordKind() == wire.KindWrite1 {
				e.addTenantMetadata()
			}
			metadata.Reset(c.Metadata.Interval)
		}
	}
}

func (e *endpoint) expireTenants(now time.Time) {
	e.mu.Lock()
	e.blocks.tenants.expire()
	e.mu.Unlock()

	e.tenants.expire(now)
	e.failures.expire(now)
}

// addTenantMetadata encodes the metadata of each tenant whose samples are accepted.
func (e *endpoint) addTenantMetadata() {
	for tenant, list := range e.listMetadata() {
		e.mu.Lock()
		isAdmitted := e.blocks.tenants.byName[tenant] != nil
		e.mu.Unlock()

		if isAdmitted {
			e.addMetadata(tenant, list)
		}
	}
}

// listWithCompanions returns the endpoints, and the companions that are in use.
func (st *state) listWithCompanions() []*endpoint {
	list := st.endpoints[:len(st.endpoints):len(st.endpoints)]
	for _, e := range st.endpoints {
		if e.companion.IsRequired() {
			list = append(list, e.companion)
		}
	}
	return list
}

// hasTenantsLocked reports whether a series has a tenant. The caller must hold the read locks of st.
func (st *state) hasTenantsLocked() bool {
	for _, g := range st.older {
		if g.table.HasTenantsLocked() {
			return true
		}
	}
	return st.current.table.HasTenantsLocked()
}
