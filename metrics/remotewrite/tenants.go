package remotewrite

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
)

// Samples with a tenant have blocks and a queue of their own, which older versions ignore.
// A commit writes one record for each tenant, so records are small, and those of one tenant are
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

func (e *endpoint) describeTenantRecords() *writer.TenantRecords {
	return &writer.TenantRecords{
		Has: hasTenant,
		Queue: deliver.Config{
			Merges:      kindTenant | wire.KindWrite1,
			AlsoMerges:  kindTenant | wire.KindWrite2,
			MaxFlight:   maxTenantFlight,
			Wait:        e.computeWait,
			Splitter:    splitter{},
			FindNew:     e.births.FindNew,
			Tenant:      readTenant,
			TenantLanes: true,
		},
		Probe: func(ctx context.Context) deliver.Answer { return e.probe(ctx, e.tenants.pickAdmitted()) },
	}
}

// computeWait returns how long a record of a tenant may still wait for others.
func (e *endpoint) computeWait(rec queue.Record) time.Duration {
	due := time.UnixMilli(rec.Written)

	isCheapToMerge := rec.Kind == kindTenant|wire.KindWrite1 || rec.Items < maxWaitingItems2
	if isCheapToMerge {
		due = due.Add(e.config.Load().Queue.BatchDeadline)
	}

	// The clock may have been set back since the record was written.
	return min(time.Until(due), e.config.Load().Queue.BatchDeadline)
}

func (e *endpoint) expireTenants(now time.Time) {
	e.mu.Lock()
	e.ofTenants.tenants.expire()
	e.mu.Unlock()

	e.tenants.expire(now)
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
