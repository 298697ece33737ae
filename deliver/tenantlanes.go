package deliver

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

const (
	// idleLaneTime is the interval at which the lanes of idle tenants are closed.
	idleLaneTime = time.Minute

	// recordOverhead is the memory of a pending record besides its payload. It matters for tenants,
	// whose records may have one item.
	recordOverhead = 400
)

// runTenantLanes delivers the records of each tenant in a lane of its own until ctx is done. Only
// Config.MaxFlight limits the lanes, so a tenant that is not served does not block the reader.
func (d *dispatcher) runTenantLanes(ctx context.Context) {
	senders := supervise.NewGroup(ctx)
	defer senders.Wait()

	lanes := map[string]*lane{}
	sweptAt := time.Now()
	for {
		rec, ok := d.readRecord(ctx)
		if !ok {
			return
		}

		if time.Since(sweptAt) >= idleLaneTime {
			closeIdleLanes(lanes)
			sweptAt = time.Now()
		}

		ln := lanes[rec.tenant]
		if ln == nil {
			ln = newLane()
			lanes[rec.tenant] = ln

			// After an error the lane stays busy, so that no later record overtakes it.
			senders.Go(func() { _ = d.serveLane(ctx, ln) })
		}
		ln.add(rec, d.client.maxRequestItems())
	}
}

// closeIdleLanes removes the lanes that have no record and no request.
func closeIdleLanes(lanes map[string]*lane) {
	for tenant, ln := range lanes {
		if ln.isIdle() {
			ln.closeInput()
			delete(lanes, tenant)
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

// add adds p regardless of the lane's size. It wakes the consumer only if p changes the time of the
// next request, which is full at limit items.
func (ln *lane) add(p queuedRecord, limit int) {
	ln.mu.Lock()
	defer ln.mu.Unlock()

	isDueEarlier := len(ln.waiting) == 0 || p.due.Before(ln.due)
	if isDueEarlier {
		ln.due = p.due
	}
	ln.waiting = append(ln.waiting, p)
	ln.items += p.items

	if isDueEarlier || ln.items >= limit {
		notify(ln.filled)
	}
}

func (ln *lane) isIdle() bool {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	return len(ln.waiting) == 0 && !ln.isSending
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
