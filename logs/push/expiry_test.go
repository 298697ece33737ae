package push

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
)

func TestIdleTenantsAndStreamsExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		fx := newFixture(t, func(c *Config) { c.Registry = registry })
		defer fx.close()

		countSeries := func(minutes int) int {
			for range minutes {
				fx.appendLine("x", "pod", "a", "__tenant_id__", "active")
				time.Sleep(time.Minute)
			}
			synctest.Wait()

			n, err := testutil.GatherAndCount(registry)
			if err != nil {
				t.Fatal(err)
			}
			return n
		}

		fx.appendLine("x", "pod", "a")
		before := countSeries(1)
		fx.appendLine("x", "pod", "a", "__tenant_id__", "ended")
		if n := countSeries(14); n <= before {
			t.Errorf("got %d series after 14 minutes; want more than %d", n, before)
		}
		if n := countSeries(3); n != before {
			t.Errorf("got %d series after 17 minutes; want %d", n, before)
		}

		counter := &fx.set.Handlers()[0].counter
		if all, active := counter.Totals().Sent, counter.ByTenant()["active"].Sent.Items; all != 20 || active != 18 {
			t.Errorf("counted %d lines, %d of the active tenant; want 20 and 18", all, active)
		}
		if n := fx.Writer.streams.known.Len(); n != 1 {
			t.Errorf("%d streams are cached; want 1", n)
		}
	})
}
