package remotewrite

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// A tenantStore is a receiver's handler that stores the points of each tenant.
type tenantStore struct {
	mu       sync.Mutex
	points   map[string][]sinktest.Point
	families map[string][]string
	requests map[string]int // that were accepted
	faults   map[string]tenantFault
}

// A tenantFault responds to a request and returns true, or leaves it to the store.
type tenantFault func(http.ResponseWriter, request) bool

// everyTenant is the key of a fault that applies to all tenants.
const everyTenant = "*"

func newTenantStore(r *receiver) *tenantStore {
	s := &tenantStore{
		points:   map[string][]sinktest.Point{},
		families: map[string][]string{},
		requests: map[string]int{},
		faults:   map[string]tenantFault{},
	}
	r.setHandler(s.handle)
	return s
}

func (s *tenantStore) handle(w http.ResponseWriter, r request) bool {
	tenant := strings.Join(r.header.Values(telemetry.TenantHeader), ",")
	s.mu.Lock()
	faults := []tenantFault{s.faults[everyTenant], s.faults[tenant]}
	s.mu.Unlock()

	for _, fault := range faults {
		if fault != nil && fault(w, r) {
			return false
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.requests[tenant]++
	s.points[tenant] = append(s.points[tenant], r.points...)
	for _, md := range r.metadata {
		s.families[tenant] = append(s.families[tenant], md.MetricFamilyName)
	}

	if r.kind == wire.KindWrite2 {
		w.Header().Set("X-Prometheus-Remote-Write-Samples-Written", fmt.Sprint(len(r.points)))
	}
	return true
}

func (s *tenantStore) setFault(tenant string, fault tenantFault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults[tenant] = fault
}

func (s *tenantStore) list(tenant string) []sinktest.Point {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.points[tenant])
}

func failWith(code int, header ...string) tenantFault {
	return func(w http.ResponseWriter, _ request) bool {
		if len(header) > 0 {
			w.Header().Set(header[0], header[1])
		}
		http.Error(w, "not now", code)
		return true
	}
}

func withTenant(tenant string, lset labels.Labels) labels.Labels {
	return labels.NewBuilder(lset).Set(telemetry.TenantLabel, tenant).Labels()
}

// appendRound appends a sample with timestamp n to some series of each tenant. All tenants have the
// same labels, and the value is the length of the tenant's name.
func (r *rig) appendRound(n, series int, tenants ...string) {
	r.t.Helper()
	b := telemetry.Batch{Epoch: r.Epoch()}
	for _, tenant := range tenants {
		for i := range series {
			h := r.Resolve(withTenant(tenant, seriesLabels(i)), nil)
			b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: int64(n), V: float64(len(tenant))})
		}
	}

	if err := r.Append(&b); err != nil {
		r.t.Fatalf("append: %v", err)
	}
}

// check checks that each tenant has the samples of appendRound in order, and none of another tenant.
func (s *tenantStore) check(t *testing.T, series, rounds int, tenants ...string) {
	t.Helper()
	for _, tenant := range tenants {
		points := s.list(tenant)
		t.Logf("tenant %q has %d samples", tenant, len(points))
		checkInOrder(t, points, series, rounds)

		for _, p := range points {
			if p.V != float64(len(tenant)) || strings.Contains(p.Series, telemetry.TenantLabel) {
				t.Fatalf("tenant %q has %s %v", tenant, p.Series, p.V)
			}
		}
	}
}

func advance(d time.Duration) {
	synctest.Sleep(d)
}
