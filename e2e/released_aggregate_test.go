package e2e

import (
	"fmt"
	"maps"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/prompb"
)

var storedAggregateConfig = strings.Replace(sampleSignal.input, "remote_write.out", "aggregate.pods", 1) + `
prometheus.aggregate "pods" {
  interval   = "1s"
  delay      = "500ms"
  forward_to = [prometheus.remote_write.out.receiver]
  rule {
    match   = "orders_total"
    without = ["pod"]
  }
}
` + remoteWriteConfig

// Each program gets one value of each counter, so it can count an increase only from the baselines
// that its predecessor has saved. These expire after five minutes, and cannot be in testdata.
func TestReleasedStorageKeepsAggregation(t *testing.T) {
	forEachRelease(t, release040, func(t *testing.T, old release) {
		s := newStorageFixture(t)
		s.configure(storedAggregateConfig)

		run := func(program string, value, increase float64) {
			t.Helper()
			s.program = program
			s.backend.reset()
			s.start()

			s.pushPodCounters("bank", value, "a", "b")
			s.pushPodCounters("shop", 10*value, "a", "b", "c")
			s.stopAtTotals(map[string]float64{"bank": 2 * increase, "shop": 30 * increase})
		}

		// The counters start at zero, because 0.4.0 counts a part of any other first value as an increase.
		run(old.program, 0, 0)
		run(old.program, 3, 3)

		// 0.4.0 saves only the baselines. Later releases save the run, which continues.
		if old.commit == release040 {
			run("", 7, 4)
			return
		}
		run("", 7, 7)

		if isAtLeast(old.commit, oldestPeer) {
			run(old.program, 12, 12)
			run("", 13, 13)
		}
	})
}

// pushPodCounters sends a current sample of orders_total for each pod.
func (s *storageFixture) pushPodCounters(tenant string, value float64, pods ...string) {
	s.t.Helper()
	for _, pod := range pods {
		s.pushTenantSeries(tenant, prompb.TimeSeries{
			Labels:  []prompb.Label{{Name: "__name__", Value: "orders_total"}, {Name: "pod", Value: pod}},
			Samples: []prompb.Sample{{Value: value, Timestamp: time.Now().UnixMilli()}},
		})
	}
}

// stopAtTotals waits for the totals of the tenants and stops divvy, which must not change them.
func (s *storageFixture) stopAtTotals(want map[string]float64) {
	s.t.Helper()
	defer func() {
		if got := s.sumAggregates(); !maps.Equal(got, want) {
			s.t.Errorf("the totals are %v; want %v", got, want)
		}
	}()

	s.waitUntil(storageTimeout, "the totals arrive", func() bool { return maps.Equal(s.sumAggregates(), want) })
	s.stop()
}

// sumAggregates returns the sum of the last values of each tenant's series at one endpoint.
func (s *storageFixture) sumAggregates() map[string]float64 {
	s.t.Helper()
	totals := map[string]float64{}
	for key, samples := range s.backend.listDeliveries() {
		tenant, _, ok := strings.Cut(key, "/write/v1 {")
		if !ok {
			continue
		}

		var last, value float64
		for _, sample := range samples {
			_, err := fmt.Sscan(sample, &value)
			s.must(err)
			if !math.IsNaN(value) { // a staleness marker
				last = value
			}
		}
		totals[strings.TrimSpace(tenant)] += last
	}
	return totals
}
