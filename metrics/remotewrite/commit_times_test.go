package remotewrite

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/telemetry"
)

// A target's new owner holds its samples in memory until Delivered returns at the old owner.
func TestDeliveredReturnsDuringAnOutageOnceTheOrderIsCertain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, func(c *Config) {
			c.Endpoints[0].Window = time.Hour
			c.Cluster = &writer.Cluster{Self: "a", View: cell.New(owner.Alone("a")), Peers: func() []string { return nil }}
		})
		defer g.close()
		g.rcv.setHandler(func(w http.ResponseWriter, _ request) bool {
			w.WriteHeader(http.StatusServiceUnavailable)
			return false
		})
		// Samples are appended every second, and barriers lie at multiples of 4 s.
		for n := range 20 {
			g.appendSamples(1, n, 1)
			time.Sleep(time.Second)
		}
		f := func(ctx context.Context, want time.Duration) {
			t.Helper()
			ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
			defer cancel()
			begin := time.Now()
			err := g.Delivered(ctx)
			if got := time.Since(begin); got < want || got > want+50*time.Millisecond || (err == nil) != (want < 5*time.Second) {
				t.Errorf("got %v after %s; want the result after %s", err, got, want)
			}
		}
		f(telemetry.WithLastAppend(t.Context(), time.Now().Add(-15*time.Second)), 0)
		g.appendSamples(1, 20, 1)
		f(telemetry.WithLastAppend(t.Context(), time.Now()), 4500*time.Millisecond)
		f(t.Context(), 5*time.Second)
	})
}
