package remotewrite

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// minTenantFailure is how long the requests of a tenant must fail before it is reported.
const minTenantFailure = 3 * time.Second

// A failureTracker distinguishes the failure of some tenants from that of the receiver. The samples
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

// record records the response to a request with samples.
func (t *failureTracker) record(tenant string, a deliver.Answer, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	switch a.Outcome {
	case deliver.Failed, deliver.Barred:
		f, known := t.failing[tenant]
		if !known {
			f.since = now
		}
		f.until = now.Add(a.RetryAfter + problemTTL)
		f.text = a.Text
		f.cause = a.Failure

		t.failing[tenant] = f
		delete(t.accepted, tenant)
	case deliver.Taken, deliver.Stored:
		t.accepted[tenant] = now
		delete(t.failing, tenant)
	default: // a rejection, which is reported as such
		delete(t.failing, tenant)
	}
}

// expire forgets the tenants without recent requests.
func (t *failureTracker) expire(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	maps.DeleteFunc(t.failing, func(_ string, f tenantFailure) bool { return now.After(f.until) })
	maps.DeleteFunc(t.accepted, func(_ string, at time.Time) bool { return now.Sub(at) > problemTTL })
}

// summarise returns the failing tenants, or nil if there are none or the receiver seems to fail for all.
func (t *failureTracker) summarise(now time.Time) *status.FailingTenants {
	t.mu.Lock()
	defer t.mu.Unlock()

	var names []string
	for name, f := range t.failing {
		if now.Sub(f.since) >= minTenantFailure {
			names = append(names, name)
		}
	}
	if len(names) == 0 || !t.areOthersDeliveredLocked(names) {
		return nil
	}
	slices.SortFunc(names, func(a, b string) int {
		return cmp.Or(t.failing[b].since.Compare(t.failing[a].since), cmp.Compare(a, b))
	})

	summary := &status.FailingTenants{Count: len(names), Since: now}
	for i, name := range names {
		f := t.failing[name]
		if f.since.Before(summary.Since) {
			summary.Since = f.since
		}
		if i < status.MaxNamedFailures {
			f.cause.Detail = status.HidePasswords(f.cause.Detail)
			failure := status.TenantFailure{Name: name, Err: status.HidePasswords(f.text), Since: f.since, Failure: f.cause}
			summary.First = append(summary.First, failure)
		}
	}
	return summary
}

// areOthersDeliveredLocked reports whether a request of another tenant was accepted after at least
// half of the named tenants had begun to fail. It is not enough that another tenant has no error: in
// an outage, that tenant may not have been tried yet. The caller must hold t.mu.
func (t *failureTracker) areOthersDeliveredLocked(names []string) bool {
	var lastAccepted time.Time
	for _, at := range t.accepted {
		if at.After(lastAccepted) {
			lastAccepted = at
		}
	}

	earlier := 0
	for _, name := range names {
		if t.failing[name].since.Before(lastAccepted) {
			earlier++
		}
	}
	return 2*earlier >= len(names)
}

// endProblem ends a problem before problemTTL has passed.
func (c *tenantCounters) endProblem(reason string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.problems, reason)
}
