package push

import (
	"maps"
	"sync"
	"time"
)

const (
	maxTenants   = 1000 // that have metrics of their own
	otherTenants = "other"

	// tenantTTL is how long an idle tenant keeps its metrics, as in remote write.
	tenantTTL      = 15 * time.Minute
	expiryInterval = time.Minute
)

// A tenantSet holds the tenants that were active recently. It is safe for concurrent use.
type tenantSet struct {
	mu     sync.Mutex
	usedAt map[string]time.Time
}

// add adds the tenant of a record unless the set is full. It reports whether the tenant is in the
// set, and thus has its own metrics.
func (s *tenantSet) add(tenant string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if _, isKnown := s.usedAt[tenant]; !isKnown && len(s.usedAt) >= maxTenants {
		return false
	}

	if s.usedAt == nil {
		s.usedAt = map[string]time.Time{}
	}
	s.usedAt[tenant] = time.Now()
	return true
}

// pickAny returns an arbitrary tenant, or "" if the set is empty.
func (s *tenantSet) pickAny() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for tenant := range s.usedAt {
		return tenant
	}
	return ""
}

func (s *tenantSet) has(tenant string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, ok := s.usedAt[tenant]
	return ok
}

// expire removes the tenants that were last active before cutoff.
func (s *tenantSet) expire(cutoff time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.usedAt, func(_ string, at time.Time) bool { return at.Before(cutoff) })
}

// expireTenants removes the metrics of idle tenants, except for the configured one.
func (e *endpoint) expireTenants(now time.Time) {
	cutoff := now.Add(-tenantTTL)
	e.tenants.expire(cutoff)
	e.metrics.expireHistograms(cutoff)

	e.counter.RetireTenants(func(tenant string) bool {
		isPermanent := tenant == e.tenantLabel("") || tenant == otherTenants
		return !isPermanent && !e.tenants.has(tenant)
	})
}
