package writer

import (
	"maps"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	// minTenantFailure is how long the requests of a tenant must fail before it is reported.
	minTenantFailure = 3 * time.Second

	// tenantResultTTL is how long the result of a tenant's last request counts. It exceeds usual scrape intervals.
	tenantResultTTL = 3 * time.Minute
)

// A failureTracker distinguishes the failure of some tenants from that of the receiver. The items
// without a tenant count as the tenant "". It is safe for concurrent use.
//
// Invariant: no tenant is in both maps.
type failureTracker struct {
	mu       sync.Mutex
	failing  map[string]tenantFailure
	accepted map[string]time.Time // of the last accepted request
}

type tenantFailure struct {
	since time.Time
	until time.Time // when it is forgotten, unless another request fails
	text  string
	cause condition.Failure
}

func newFailureTracker() *failureTracker {
	return &failureTracker{failing: map[string]tenantFailure{}, accepted: map[string]time.Time{}}
}

// record records the response to a request.
func (t *failureTracker) record(a deliver.Answer, now time.Time) {
	if a.IsMetadata {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	switch a.Outcome {
	case deliver.Failed, deliver.Barred:
		f, known := t.failing[a.Tenant]
		if !known {
			f.since = now
		}
		f.until = now.Add(a.RetryAfter + tenantResultTTL)
		f.text = a.Text
		f.cause = a.Failure

		t.failing[a.Tenant] = f
		delete(t.accepted, a.Tenant)
	case deliver.Taken, deliver.Stored:
		t.accepted[a.Tenant] = now
		delete(t.failing, a.Tenant)
	default: // a rejection, which is reported as such
		delete(t.failing, a.Tenant)
	}
}

// expire forgets the tenants without recent requests.
func (t *failureTracker) expire(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	maps.DeleteFunc(t.failing, func(_ string, f tenantFailure) bool { return now.After(f.until) })
	maps.DeleteFunc(t.accepted, func(_ string, at time.Time) bool { return now.Sub(at) > tenantResultTTL })
}

// summarise returns the failing tenants, or nil if there are none or the receiver seems to fail for all alike.
func (t *failureTracker) summarise(now time.Time) *status.FailingTenants {
	t.mu.Lock()
	defer t.mu.Unlock()

	var list []status.TenantFailure
	for name, f := range t.failing {
		if now.Sub(f.since) >= minTenantFailure {
			f.cause.Detail = status.HidePasswords(f.cause.Detail)
			list = append(list, status.TenantFailure{Name: name, Err: status.HidePasswords(f.text), Since: f.since, Failure: f.cause})
		}
	}
	if len(list) == 0 {
		return nil
	}

	summary := status.NewFailingTenants(list)
	summary.AreAll = !t.areOthersDeliveredLocked(list)
	if summary.AreAll && !hasSeveralCauses(list) {
		return nil
	}
	return summary
}

// hasSeveralCauses reports whether the receiver answers with different client errors. One that is down
// alternates between other errors.
func hasSeveralCauses(list []status.TenantFailure) bool {
	codes := map[int]bool{}
	for _, f := range list {
		if f.Failure.Status/100 == 4 {
			codes[f.Failure.Status] = true
		}
	}
	return len(codes) > 1
}

// areOthersDeliveredLocked reports whether a request of another tenant was accepted after at least
// half of the listed tenants had begun to fail. It is not enough that another tenant has no error: in
// an outage, that tenant may not have been tried yet. The caller must hold t.mu.
func (t *failureTracker) areOthersDeliveredLocked(list []status.TenantFailure) bool {
	var lastAccepted time.Time
	for _, at := range t.accepted {
		if at.After(lastAccepted) {
			lastAccepted = at
		}
	}

	earlier := 0
	for _, f := range list {
		if f.Since.Before(lastAccepted) {
			earlier++
		}
	}
	return 2*earlier >= len(list)
}
