package why

import (
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/metrics/receive"
)

func TestSeriesIsQuietUnlessSomeNodeHasRecentlyReceivedIt(t *testing.T) {
	now := time.Date(2027, 1, 9, 12, 0, 0, 0, time.UTC)
	series := labels.FromStrings("__name__", "orders", "job", "shop")

	f := func(want explain.Outcome, pauses ...time.Duration) {
		t.Helper()
		var parts []explain.Part
		for _, pause := range pauses {
			i := newPushedItem(receive.Push{Labels: series, Arrived: now.Add(-pause)}, explain.Step{Stage: explain.Source}, now)
			i = i.with(explain.Step{Stage: explain.Delivery}, "no error")
			if i.Outcome == explain.Unknown {
				i.Outcome = explain.Sent
			}
			parts = append(parts, explain.Part{Trails: []explain.Trail{i.Trail}})
		}

		if got := explain.Merge(parts).Trails; len(got) != 1 || got[0].Outcome != want {
			t.Errorf("after %v: got %+v; want %s", pauses, got, want)
		}
	}
	f(explain.Sent, time.Minute)
	f(explain.Quiet, 3*time.Minute)
	f(explain.Sent, 3*time.Minute, time.Second)
}

func TestRejectedRequestsConcernOnlySeriesThatHaveNotArrivedSince(t *testing.T) {
	now := time.Date(2027, 1, 9, 12, 0, 0, 0, time.UTC)
	rejection := accounting.Finding{Kind: accounting.Fails, Component: "in", Status: 400, Since: now.Add(-30 * time.Second)}

	f := func(id string, pause time.Duration, wantGap bool) {
		t.Helper()
		i := newPushedItem(receive.Push{Arrived: now.Add(-pause)}, explain.Step{Stage: explain.Source}, now)
		steps := i.withSendersErrors(id, []accounting.Finding{rejection}).Steps
		if steps[len(steps)-1].IsGap != wantGap {
			t.Errorf("%s, %s after the last push: %+v", id, pause, steps)
		}
	}
	f("in", time.Minute, true)
	f("in", time.Second, false)
	f("other", time.Minute, false)
}
