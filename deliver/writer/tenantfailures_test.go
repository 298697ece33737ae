package writer

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// summariseResponses returns the failing tenants after one response for each tenant, a second apart.
func summariseResponses(codes ...int) *status.FailingTenants {
	tracker := newFailureTracker()
	now := time.Now()
	for i, code := range codes {
		a := deliver.Answer{Tenant: fmt.Sprint("t", i), Outcome: deliver.Failed, Failure: condition.Failure{Status: code}}
		if code == 200 {
			a.Outcome = deliver.Taken
		}

		tracker.record(a, now)
		now = now.Add(time.Second)
	}
	return tracker.summarise(now.Add(minTenantFailure))
}

func TestTenantsAreNamedUnlessAllFailAlike(t *testing.T) {
	f := func(want string, codes ...int) {
		t.Helper()
		got := ""
		if s := summariseResponses(codes...); s != nil {
			got = fmt.Sprint(s.Count, " ", s.AreAll)
		}
		if got != want {
			t.Errorf("%v: got %q; want %q", codes, got, want)
		}
	}

	f("2 false", 401, 429, 200)
	f("2 true", 401, 429)
	f("", 401, 401)
	f("", 502, 503)
}

func TestManyTenantsWithOneCauseHideNoOther(t *testing.T) {
	s := summariseResponses(slices.Concat([]int{401}, slices.Repeat([]int{429}, 50), []int{200})...)
	if s.Count != 51 || len(s.First) != status.MaxNamedFailures || !s.Has("t0") || !s.Has("t50") {
		t.Errorf("got %+v", s)
	}
}
