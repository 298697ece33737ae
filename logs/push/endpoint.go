package push

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/deliver/httpsend"
	"github.com/divvy-collector/divvy/deliver/order"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/deliver/writer"
)

const (
	maxFlight  = 16 << 20 // bytes of records that wait in the lanes of one queue
	laneDepth  = 4        // requests that wait in one lane
	maxSenders = 50       // concurrent requests for a backlog

	// lineBytes converts batch_size, which is in bytes, to the items that package deliver counts.
	lineBytes = 200

	headerTenant = "X-Scope-Orgid"
)

// An endpoint is the deliver.Signal of one receiver.
type endpoint struct {
	*writer.Endpoint
	config  atomic.Pointer[Endpoint]
	counter writer.Counter
	tenants *tenantSet
	metrics *metrics
	births  *writer.BirthLog
	dedup   atomic.Pointer[dedupIndex]

	moves    atomic.Bool            // lines of a source that moves between nodes have arrived
	logged   syncs.AtomicTime       // last warning about rejected lines
	accepted atomic.Pointer[string] // tenant of the latest accepted request
}

// buildSettings returns the settings of the shared writer for c.
func buildSettings(c Endpoint) writer.Settings {
	items := toItems(c.BatchBytes)
	tenant := account.Setting{Name: "tenant_id", Class: account.Tenant, Value: c.Tenant}
	return writer.Settings{
		Place: c.toPlace(),
		Delivery: deliver.Settings{
			Capacity:   laneDepth * items,
			MaxItems:   items,
			MaxSenders: maxSenders,
			MinBackoff: c.MinBackoff,
			MaxBackoff: c.MaxBackoff,
		},
		HTTP: &httpsend.Config{
			Name:    "loki_write",
			URL:     c.URL,
			Timeout: c.Timeout,
			Headers: c.Headers,
			HTTP:    c.HTTP,
		},
		BatchWait:   c.BatchWait,
		Order:       order.Policy{Window: c.Window, PeerTimeout: order.DefaultTimeout},
		Destination: writer.HashDestination(c.URL, c.Headers, c.Tenant, writer.FindUsername(c.HTTP)),
		Account:     append(account.DescribeHTTP(c.URL, c.Headers, c.HTTP), tenant),
	}
}

// toItems converts bytes to the items that package deliver counts.
func toItems(bytes int) int { return max(1, (bytes+lineBytes-1)/lineBytes) }

func (w *Writer) newEndpoint(shared *writer.Endpoint, c Endpoint) *endpoint {
	e := &endpoint{Endpoint: shared, tenants: &w.tenants, metrics: w.metrics, births: &w.streams.births}
	e.Configure(c)
	return e
}

// Protocol implements writer.Handler.
func (e *endpoint) Protocol() writer.Protocol {
	return writer.Protocol{
		Signal: e,
		Queue: deliver.Config{
			Merges:    kindPush,
			MaxFlight: maxFlight,
			Came:      readArrival,
			Wait:      e.computeWait,
			Tenant:    readTenant,
			Splitter:  splitter{},
			FindNew:   e.births.FindNew,
		},
		Isolates: true,
		Probe:    e.probe,
		Totals:   e.counter.Totals,
		IsShared: e.moves.Load,
		Load:     func(log *queue.Queue) { e.dedup.Store(loadDedupIndex(log)) },
		Run:      e.run,
	}
}

// Configure implements writer.Handler.
func (e *endpoint) Configure(c Endpoint) { e.config.Store(&c) }

// readArrival returns when the lines of a record arrived, in Unix ms, or 0.
func readArrival(rec queue.Record) int64 {
	b, _ := readBlock(rec) // an unreadable record is dropped
	return b.arrival
}

func readTenant(rec queue.Record) string {
	b, _ := readBlock(rec) // an unreadable record is dropped
	return b.tenant
}

// computeWait returns how long a record may still wait for others. Half of batch_wait leaves the other
// half for a request of its lane that is in progress.
func (e *endpoint) computeWait(rec queue.Record) time.Duration {
	wait := e.config.Load().BatchWait / 2

	// The clock may have been set back since the record was written.
	return min(wait, time.Until(time.UnixMilli(rec.Written).Add(wait)))
}

// run discards the dedupIndex after dedupLifetime, and expires tenants and new streams.
func (e *endpoint) run(ctx context.Context) {
	dedupEnd := time.After(dedupLifetime)
	ticker := time.NewTicker(expiryInterval)
	defer ticker.Stop()

	for {
		select {
		case <-dedupEnd:
			e.dedup.Store(nil)
		case now := <-ticker.C:
			e.expireTenants(now)
			e.births.Expire(now)
		case <-ctx.Done():
			return
		}
	}
}

// tenantLabel returns the metric label value for the tenant of a record.
func (e *endpoint) tenantLabel(tenant string) string {
	switch {
	case tenant == "":
		return e.config.Load().Tenant
	case e.tenants.add(tenant):
		return tenant
	}
	return otherTenants
}
