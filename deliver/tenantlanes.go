package deliver

import (
	"context"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// recordOverhead is the memory of a pending record besides its payload. It matters for tenants,
// whose records may have one item.
const recordOverhead = 400

// runTenantLanes delivers the records of each tenant in a lane of its own until ctx is done. Only
// Config.MaxFlight limits the lanes, so a tenant that is not served does not block the reader.
func (d *dispatcher) runTenantLanes(ctx context.Context) {
	group := supervise.NewGroup(ctx)
	defer group.Wait()

	senders := &senderPool{group: group, client: d.client}
	defer senders.close()

	var schedule *tenantSchedule
	schedule = newTenantSchedule(d.client, func(ln *tenantLane) {
		senders.run(func() { d.serveTenant(ctx, schedule, ln) })
	})
	group.Go(func() { schedule.run(ctx) })

	for {
		rec, ok := d.readRecord(ctx)
		if !ok {
			return
		}
		schedule.add(rec)
	}
}

// serveTenant sends the requests of a lane that are due. After an error the lane stays busy, so
// that no later record overtakes it.
func (d *dispatcher) serveTenant(ctx context.Context, schedule *tenantSchedule, ln *tenantLane) {
	for ctx.Err() == nil {
		list, _ := ln.tryNextBatch(d.newMergeRule(), nil)
		err := d.sendBatch(ctx, ln.lane, list)
		if err != nil || schedule.tryRelease(ln) {
			return
		}
	}
}

// measureRecord returns the bytes that a record takes of Config.MaxFlight.
func (d *dispatcher) measureRecord(rec queuedRecord) int {
	if d.cfg.TenantLanes {
		return len(rec.Payload) + recordOverhead
	}
	return len(rec.Payload)
}

// acquireSender waits until fewer than Settings.MaxSenders requests of tenant lanes are in progress.
// The error is that of ctx.
func (c *receiverClient) acquireSender(ctx context.Context) (release func(), err error) {
	if !c.hasTenantLanes {
		return func() {}, nil
	}

	senders := *c.senders.Load()
	select {
	case senders <- struct{}{}:
		return func() { <-senders }, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Hurry ends the wait of the appended records for others: see Config.Wait.
func (e *Endpoint) Hurry() { e.client.hurried.Set(e.End()) }

// splitByTenant returns the pieces of each tenant.
func splitByTenant(p []Piece) [][]Piece { return splitBy(p, func(q Piece) string { return q.Tenant }) }
