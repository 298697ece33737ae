package writer

import (
	"maps"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/deliver"
)

// An Amount is a number of items and their bytes on the wire.
type Amount struct{ Items, Bytes int64 }

// Plus returns the sum of two amounts.
func (a Amount) Plus(b Amount) Amount { return Amount{a.Items + b.Items, a.Bytes + b.Bytes} }

// Counts are the results of one tenant's deliveries.
type Counts struct {
	Sent    Amount
	Dropped map[string]Amount // by reason
	Retries int64
}

func (n *Counts) add(other Counts) {
	n.Sent = n.Sent.Plus(other.Sent)
	n.Retries += other.Retries

	if n.Dropped == nil {
		n.Dropped = map[string]Amount{}
	}
	for reason, amount := range other.Dropped {
		n.Dropped[reason] = n.Dropped[reason].Plus(amount)
	}
}

// A Counter counts the results of deliveries by tenant. The zero value is ready, and safe for
// concurrent use.
type Counter struct {
	mu       sync.Mutex
	byTenant map[string]*Counts
	retired  Counts // the sum of the tenants that were removed
}

func (c *Counter) updateTenant(tenant string, change func(*Counts)) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.byTenant[tenant] == nil {
		if c.byTenant == nil {
			c.byTenant = map[string]*Counts{}
		}
		c.byTenant[tenant] = &Counts{Dropped: map[string]Amount{}}
	}
	change(c.byTenant[tenant])
}

// AddSent counts items that the receiver has accepted.
func (c *Counter) AddSent(tenant string, items, bytes int) {
	c.updateTenant(tenant, func(n *Counts) { n.Sent = n.Sent.Plus(Amount{int64(items), int64(bytes)}) })
}

// AddDropped counts items that were dropped.
func (c *Counter) AddDropped(tenant, reason string, items, bytes int) {
	c.updateTenant(tenant, func(n *Counts) {
		n.Dropped[reason] = n.Dropped[reason].Plus(Amount{int64(items), int64(bytes)})
	})
}

// AddRetry counts a failed request.
func (c *Counter) AddRetry(tenant string) { c.updateTenant(tenant, func(n *Counts) { n.Retries++ }) }

// AddAll adds the counts of another Counter.
func (c *Counter) AddAll(other *Counter) {
	for tenant, o := range other.ByTenant() {
		c.updateTenant(tenant, func(n *Counts) { n.add(o) })
	}
}

// RetireTenants removes the idle tenants. Their counts remain in Totals. isIdle must not use c.
func (c *Counter) RetireTenants(isIdle func(tenant string) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for tenant, n := range c.byTenant {
		if isIdle(tenant) {
			c.retired.add(*n)
			delete(c.byTenant, tenant)
		}
	}
}

// ByTenant returns a copy of the counts.
func (c *Counter) ByTenant() map[string]Counts {
	c.mu.Lock()
	defer c.mu.Unlock()

	out := map[string]Counts{}
	for tenant, n := range c.byTenant {
		out[tenant] = Counts{n.Sent, maps.Clone(n.Dropped), n.Retries}
	}
	return out
}

// Totals returns the counts of all tenants together.
func (c *Counter) Totals() deliver.Totals {
	c.mu.Lock()
	defer c.mu.Unlock()

	var all Counts
	all.add(c.retired)
	for _, n := range c.byTenant {
		all.add(*n)
	}

	sum := deliver.Totals{Sent: all.Sent.Items, SentBytes: all.Sent.Bytes, Dropped: map[string]int64{}}
	for reason, amount := range all.Dropped {
		sum.Dropped[reason] = amount.Items
	}
	return sum
}

// BacklogMetrics describes the metrics of an endpoint's queues.
type BacklogMetrics struct {
	dropped, items, bytes, seconds, disk *prometheus.Desc
}

// NewBacklogMetrics returns the metrics whose names begin with prefix and count the given items.
func NewBacklogMetrics(prefix, items string) BacklogMetrics {
	describe := func(name, help string, labels ...string) *prometheus.Desc {
		return prometheus.NewDesc(prefix+name, help, append([]string{"endpoint", "name"}, labels...), nil)
	}

	return BacklogMetrics{
		dropped: describe("dropped_"+items+"_total",
			"Dropped "+items+" by reason: the receiver's error code, http_<status>, log_full, refused by the queue, or unreadable.",
			"reason"),
		items:   describe("backlog_"+items, "Undelivered "+items+" in the queues."),
		bytes:   describe("backlog_bytes", "Bytes of the undelivered "+items+"."),
		seconds: describe("backlog_seconds", "Age of the oldest of the undelivered "+items+", including side queues."),
		disk:    describe("log_disk_bytes", "Bytes of the queues on disk."),
	}
}

// Describe sends the descriptions.
func (m BacklogMetrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{m.dropped, m.items, m.bytes, m.seconds, m.disk} {
		ch <- d
	}
}

// Collect sends the metrics of e, whose status is s.
func (m BacklogMetrics) Collect(ch chan<- prometheus.Metric, e *Endpoint, s deliver.Status) {
	for reason, n := range s.Dropped {
		ch <- prometheus.MustNewConstMetric(m.dropped, prometheus.CounterValue, float64(n), s.URL, s.Name, reason)
	}

	gauges := map[*prometheus.Desc]float64{
		m.items:   float64(s.Backlog),
		m.bytes:   float64(s.Bytes),
		m.seconds: s.Lag.Seconds(),
		m.disk:    float64(e.Stats().DiskBytes),
	}
	for d, v := range gauges {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, s.URL, s.Name)
	}
}
