package incidents

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/testkit/receivers"
)

// beyondWindow are the responses of Prometheus and Mimir with an out-of-order window.
var beyondWindow = []fault{
	{name: "prometheus", reply: receivers.Reply{Status: 400, Text: "too old sample"}},
	{name: "mimir", storesRest: true, reply: receivers.Reply{
		Status: 400,
		Text:   "this sample is beyond the out-of-order time window (err-mimir-sample-timestamp-too-old)",
	}},
}

// Peers have overtaken the pods. With a limit, the start of the backlog is too old for the host too.
func TestTooOldSamplesOfSomeTargetsCostNoOthers(t *testing.T) {
	const series = 20

	f := func(f fault, host string, limit time.Duration, maxMissing int) {
		t.Run(fmt.Sprint(f.name, "/", host, "/", limit), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newReceiver(f, 50*time.Millisecond, true)
				write := samples1.start(t, r)
				targets := map[string]int{host: series}
				for i := range 12 {
					targets[fmt.Sprint("pod", i)] = series
				}

				r.beginOutage()
				backlog := writeFor(write, 10*time.Minute, interval, targets)
				oldest := time.Now().Add(-limit).UnixMilli()
				isTooOld := func(i item) bool { return strings.HasPrefix(i.target, "pod") || i.time < oldest }
				r.setFailing(isTooOld)
				time.Sleep(time.Minute)

				acceptable := slices.DeleteFunc(backlog, isTooOld)
				if missing, _ := r.measure(acceptable); missing > maxMissing {
					t.Errorf("%d of the host's %d acceptable samples are missing", missing, len(acceptable))
				}
			})
		})
	}

	for _, fault := range beyondWindow {
		f(fault, "first", time.Hour, 0)
		f(fault, "trailing", time.Hour, 0)
		f(fault, "trailing", 6*time.Minute, series) // the probes overtake samples of a series
	}
}

func TestDataArrivesWithin30SecondsOfAnOutage(t *testing.T) {
	for _, s := range signals {
		for _, status := range []int{401, 429, 503} {
			t.Run(fmt.Sprint(s.name, "/", status), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					r := newReceiver(fault{reply: receivers.Reply{Status: status}}, 0, s.isStrict)
					write := s.start(t, r)

					r.beginIncident()
					all := writeFor(write, 270*time.Second, interval, map[string]int{failingName: 1})
					r.setFailing(func(item) bool { return false })
					time.Sleep(31 * time.Second)

					if missing, _ := r.measure(all); missing > 0 || r.countReported() > 0 {
						t.Errorf("%d items are missing, and %d are reported as lost", missing, r.countReported())
					}
				})
			})
		}
	}
}
