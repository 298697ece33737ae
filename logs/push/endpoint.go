package push

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/base/atomictime"
	"github.com/divvy-collector/divvy/internal/deliver/httpsend"
	"github.com/divvy-collector/divvy/internal/deliver/order"
	"github.com/divvy-collector/divvy/internal/deliver/writer"
	"github.com/divvy-collector/divvy/queue"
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
	pacer   lanePacer
	dedup   atomic.Pointer[dedupIndex]

	awaited  atomic.Int32           // appends that wait for delivery because disk writes fail
	moves    atomic.Bool            // lines of a source that moves between nodes have arrived
	logged   atomictime.Time        // last warning about rejected lines
	accepted atomic.Pointer[string] // tenant of the latest accepted request
}

// buildSettings returns the settings of the shared writer for c.
func buildSettings(c Endpoint) writer.Settings {
	items := toItems(c.BatchBytes)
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
		Order:       order.Policy{Window: c.Window, PeerTimeout: order.DefaultTimeout},
		Destination: writer.HashDestination(c.URL, c.Headers, c.Tenant, writer.FindUsername(c.HTTP)),
		Tenant:      writer.HashTenant(c.Name, c.URL, c.Headers, c.Tenant, writer.FindUsername(c.HTTP)),
	}
}

// toItems converts bytes to the items that package deliver counts.
func toItems(bytes int) int { return max(1, (bytes+lineBytes-1)/lineBytes) }

func (w *Writer) newEndpoint(shared *writer.Endpoint, c Endpoint) *endpoint {
	e := &endpoint{Endpoint: shared, tenants: &w.tenants, metrics: w.metrics}
	e.pacer.draining = make(chan struct{})
	e.Configure(c)
	return e
}

// Protocol implements writer.Handler.
func (e *endpoint) Protocol() writer.Protocol {
	return writer.Protocol{
		Signal:   e,
		Queue:    deliver.Config{Merges: kindPush, MaxFlight: maxFlight, Came: readArrival, Splitter: splitter{}},
		Isolates: true,
		Probe:    e.probe,
		Totals:   e.counter.Totals,
		Tenant:   readTenant,
		IsShared: e.moves.Load,
		Load:     func(log *queue.Log) { e.dedup.Store(loadDedupIndex(log)) },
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

// readTenant returns the tenant of a record, or false if it has several.
func readTenant(rec queue.Record) (string, bool) {
	b, err := readBlock(rec)
	return b.tenant, err == nil
}

// run discards the dedupIndex after dedupLifetime, and stops pacing when ctx is done.
func (e *endpoint) run(ctx context.Context) {
	defer close(e.pacer.draining)
	select {
	case <-time.After(dedupLifetime):
		e.dedup.Store(nil)
		<-ctx.Done()
	case <-ctx.Done():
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

// A lanePacer keeps each lane from sending many small requests.
type lanePacer struct {
	sent     [lanes]atomictime.Time // last request of each lane
	draining chan struct{}          // closed when the drain begins
}

// wait blocks until batchWait/2 after the lane's last request. Lines that arrive meanwhile wait at
// most as long again.
func (p *lanePacer) wait(ctx context.Context, lane uint16, batchWait time.Duration) {
	sent := &p.sent[lane%lanes]
	defer func() { sent.Store(time.Now()) }()

	left := time.Until(sent.Load().Add(batchWait / 2))
	if left <= 0 {
		return
	}

	timer := time.NewTimer(left)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-p.draining:
	case <-ctx.Done():
	}
}
