package remotewrite

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	// problemTTL is how long a dropped tenant is reported. It exceeds usual scrape intervals.
	problemTTL = 3 * time.Minute

	problemLogInterval = 10 * time.Minute
)

// tenantCounters holds the results of each tenant's requests. It is safe for concurrent use.
type tenantCounters struct {
	mu       sync.Mutex
	list     []tenantCounts // contiguous, because the status reads all of it every second
	indexOf  map[string]int
	admitted string                    // a tenant that the receiver is likely to accept
	problems map[string]*tenantProblem // by reason
}

type tenantCounts struct {
	status.Tenant
	updated time.Time
}

// A tenantProblem is a reason for which the samples of some tenants are not queued.
type tenantProblem struct {
	text                string
	since, last, logged time.Time
}

func newTenantCounters() *tenantCounters {
	return &tenantCounters{indexOf: map[string]int{}, problems: map[string]*tenantProblem{}}
}

// touchLocked returns the counts of a tenant, and postpones their expiry. The caller must hold c.mu.
// The result is valid until the next call.
func (c *tenantCounters) touchLocked(tenant string) *tenantCounts {
	i, known := c.indexOf[tenant]
	if !known {
		i = len(c.list)
		c.indexOf[tenant] = i
		c.list = append(c.list, tenantCounts{Name: tenant})
	}

	n := &c.list[i]
	n.updated = time.Now()
	return n
}

// countResponse counts the response to a request with that many samples, some of which a partial write
// has rejected.
func (c *tenantCounters) countResponse(tenant string, a deliver.Answer, samples, rejected int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	n := c.touchLocked(tenant)
	n.Err = a.Text
	if a.Outcome == deliver.Taken || c.admitted == "" {
		c.admitted = tenant
	}

	switch a.Outcome {
	case deliver.Taken:
		n.Sent += int64(samples)
	case deliver.Stored:
		if a.Code == deliver.DoubledReason {
			rejected = 0
		}
		n.Sent += int64(samples - rejected)
		n.Dropped += int64(rejected)
	case deliver.Failed, deliver.Barred:
		n.Retried++
	}
}

// countDropped counts samples that have left the queue for a reason of deliver.Signal.Dropped.
func (c *tenantCounters) countDropped(tenant, reason string, samples int64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	n := c.touchLocked(tenant)
	if reason == deliver.DoubledReason {
		n.Sent += samples
	} else {
		n.Dropped += samples
	}
}

// pickAdmitted returns a tenant for probes, or "" if none is known.
func (c *tenantCounters) pickAdmitted() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.admitted
}

// expire removes the tenants that have been idle for tenantTTL.
func (c *tenantCounters) expire(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.list = slices.DeleteFunc(c.list, func(n tenantCounts) bool { return now.Sub(n.updated) > tenantTTL })

	clear(c.indexOf)
	for i, n := range c.list {
		c.indexOf[n.Name] = i
	}
}

// recordProblem records that samples were dropped. It returns the message if it is time to log it.
func (c *tenantCounters) recordProblem(reason string, describe func() string) (toLog string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := time.Now()
	p := c.problems[reason]
	if p == nil || now.Sub(p.last) >= problemTTL {
		p = &tenantProblem{since: now}
		c.problems[reason] = p
	}
	p.last = now

	if now.Sub(p.logged) < problemLogInterval {
		return ""
	}
	p.logged = now
	p.text = describe()
	return p.text
}

// findProblem returns the message of a recent problem and the time at which it began, or "".
func (c *tenantCounters) findProblem(now time.Time) (text string, since time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, reason := range []string{tooManyTenants, invalidTenant} {
		if p := c.problems[reason]; p != nil && now.Sub(p.last) < problemTTL {
			return p.text, p.since
		}
	}
	return "", time.Time{}
}

// visitTenants calls visit with the state of each tenant, in no order. visit must
// not block.
func (e *endpoint) visitTenants(now time.Time, visit func(status.Tenant)) {
	queues := e.ListTenantQueues(now)

	e.tenants.mu.Lock()
	defer e.tenants.mu.Unlock()

	for name := range queues {
		e.tenants.touchLocked(name) // a tenant with a backlog is not idle
	}
	for i := range e.tenants.list {
		t := e.tenants.list[i].Tenant
		own := queues[t.Name]
		t.Backlog = own.Backlog
		t.Lag = own.Lag
		visit(t)
	}
}

// addTenantStatus adds the tenants to s.
func (e *endpoint) addTenantStatus(s *status.Endpoint, now time.Time) {
	// The status is read often, so only the first tenants are kept and sorted.
	e.visitTenants(now, func(t status.Tenant) {
		s.TenantCount++
		if len(s.Tenants) == status.MaxTenants && compareTenants(t, s.Tenants[status.MaxTenants-1]) > 0 {
			return
		}

		at, _ := slices.BinarySearchFunc(s.Tenants, t, compareTenants)
		s.Tenants = slices.Insert(s.Tenants, at, t)
		s.Tenants = s.Tenants[:min(len(s.Tenants), status.MaxTenants)]
	})

	s.TenantErr, _ = e.tenants.findProblem(now)
	for i := range s.Tenants {
		s.Tenants[i].Err = status.HidePasswords(s.Tenants[i].Err)
	}
}

// compareTenants orders tenants with problems first, and then by size.
func compareTenants(a, b status.Tenant) int {
	order := cmp.Or(
		cmp.Compare(b.Backlog, a.Backlog),
		cmp.Compare(min(len(b.Err), 1), min(len(a.Err), 1)),
		cmp.Compare(b.Dropped, a.Dropped),
		cmp.Compare(b.Sent, a.Sent),
	)
	if order != 0 {
		return order
	}
	return strings.Compare(a.Name, b.Name)
}

func newTenantDesc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, []string{"tenant"}, nil)
}

var (
	tenantSent    = newTenantDesc("divvy_remote_tenant_sent_samples_total", "Samples of a tenant that the receiver accepted.")
	tenantDropped = newTenantDesc("divvy_remote_tenant_dropped_samples_total", "Samples of a tenant that were rejected or too old.")
	tenantRetries = newTenantDesc("divvy_remote_tenant_retries_total", "Requests of a tenant that failed and are sent again.")
	tenantBacklog = newTenantDesc("divvy_remote_tenant_backlog_samples", "Samples in the queue of a tenant that fails or lags.")
	tenantLag     = newTenantDesc("divvy_remote_tenant_backlog_seconds", "Age of the oldest sample in the queue of a tenant.")
)

// A tenantCollector reports the metrics of an endpoint's tenants. Except for the sent samples, it
// omits values that are 0, so that a healthy tenant costs one series.
type tenantCollector struct{ e *endpoint }

// Describe implements prometheus.Collector.
func (tenantCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{tenantSent, tenantDropped, tenantRetries, tenantBacklog, tenantLag} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c tenantCollector) Collect(ch chan<- prometheus.Metric) {
	var list []status.Tenant
	c.e.visitTenants(time.Now(), func(t status.Tenant) { list = append(list, t) })

	for _, t := range list {
		collect := func(d *prometheus.Desc, kind prometheus.ValueType, value float64) {
			m, err := prometheus.NewConstMetric(d, kind, value, t.Name) // it fails if the name is not UTF-8
			isWanted := value != 0 || d == tenantSent
			if err == nil && isWanted {
				ch <- m
			}
		}

		collect(tenantSent, prometheus.CounterValue, float64(t.Sent))
		collect(tenantDropped, prometheus.CounterValue, float64(t.Dropped))
		collect(tenantRetries, prometheus.CounterValue, float64(t.Retried))
		collect(tenantBacklog, prometheus.GaugeValue, float64(t.Backlog))
		collect(tenantLag, prometheus.GaugeValue, t.Lag.Seconds())
	}
}

// endProblem ends a problem before problemTTL has passed.
func (c *tenantCounters) endProblem(reason string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.problems, reason)
}
