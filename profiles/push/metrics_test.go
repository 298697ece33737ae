package push

import (
	"testing"
	"testing/synctest"

	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestReplacedURLLeavesNoSeries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fx := newFixture(t, nil)
		defer fx.close()
		before := testutil.CollectAndCount(fx.metrics.latency)

		fx.cfg.Endpoints[0].URL += "/other"
		if err := fx.Update(fx.cfg); err != nil {
			t.Fatal(err)
		}
		if n := testutil.CollectAndCount(fx.metrics.latency); n != before {
			t.Errorf("got %d histograms; want %d", n, before)
		}
	})
}
