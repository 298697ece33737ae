package remotewrite

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestHighestTimestampShowsDelayDuringOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		g := newRig(t, func(c *Config) { c.Registry = registry })
		defer g.close()
		g.appendSamples(1, 2000, 1)
		time.Sleep(time.Minute)
		g.rcv.setHandler(respondWith(http.StatusServiceUnavailable))
		g.appendSamples(1, 9000, 1)
		g.appendSamples(1, 5000, 2)
		time.Sleep(time.Minute)
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		values, labels := map[string]float64{}, map[string]int{}
		for _, f := range families {
			values[f.GetName()], labels[f.GetName()] = f.Metric[0].GetGauge().GetValue(), len(f.Metric[0].Label)
		}
		const in, sent = storagePrefix + "highest_timestamp_in_seconds", storagePrefix + "queue_highest_sent_timestamp_seconds"
		if values[in] != 9 || values[sent] != 2 || labels[in] != 0 {
			t.Errorf("got %v with %d labels, and %v sent; want 9 without labels, and 2 sent", values[in], labels[in], values[sent])
		}
	})
}
