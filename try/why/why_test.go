package why

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestOnlyATimeThatIsNotCurrentIsDescribed(t *testing.T) {
	now := time.Date(2027, 1, 9, 12, 0, 0, 0, time.UTC)
	f := func(at time.Time, want string) {
		t.Helper()
		if got := describeTime(at, now); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got %q; want %q", at, got, want)
		}
	}
	f(time.Time{}, "")
	f(now.Add(-4*time.Minute), "")
	f(now.Add(30*time.Second), "")
	f(now.Add(-8*time.Hour), "2027-01-09 04:00:00 UTC, 8h0m0s in the past")
	f(now.Add(2*time.Minute), "2m0s in the future")
}

func TestOrdinarySelectionOfTargetsIsNotReported(t *testing.T) {
	wanted, err := selector.Parse(`orders{job="shop"}`)
	if err != nil {
		t.Fatal(err)
	}

	s := &search{wanted: wanted}
	f := func(want bool, kept map[string]bool, rule, pod, app string) {
		t.Helper()
		trace := status.Relabelling{Before: labels.FromStrings(podLabel, pod, "__meta_app", app), Steps: []status.Rule{{Rule: rule}}}
		if got := s.isSibling(trace, kept); got != want {
			t.Errorf("pod %s of %s, after %s: got %t", pod, app, rule, got)
		}
	}
	kept := map[string]bool{"1": true}
	f(true, kept, "drop: [zone]", "2", "")
	f(true, kept, "keep: [annotation]", "2", "shop")
	f(false, kept, "keep: [port]", "1", "shop")
	f(false, kept, "keep: [app]", "3", "bank")
	f(false, nil, "keep: [app]", "2", "shop")
}
