package secretfilter

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestSeriesOfEndedOriginsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMetrics()
		m.countSecret("rule", "pod")

		for _, want := range []int{1, 1, 0} {
			if n := testutil.CollectAndCount(m.byCategory); n != want {
				t.Errorf("got %d series; want %d", n, want)
			}
			synctest.Sleep(24 * time.Hour)
		}
	})
}
