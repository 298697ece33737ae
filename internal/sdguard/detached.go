package sdguard

import (
	"context"
	"time"

	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/internal/supervise"
)

// detachAfter is how long a detached discoverer may take to return.
const detachAfter = time.Second

// A detached discoverer does not delay a reload or a shutdown. Its goroutine may outlive Run: those
// for Consul and Kuma notice a cancelled context only at their next refresh, and that for Nomad
// only after the response to its request.
type detached struct{ sd.Discoverer }

func (d detached) Run(ctx context.Context, updates chan<- []*targetgroup.Group) {
	done := make(chan struct{})
	supervise.NewGroup(ctx).Go(func() {
		defer close(done)
		d.Discoverer.Run(ctx, updates)
	})
	select {
	case <-done:
	case <-ctx.Done():
		select {
		case <-done:
		case <-time.After(detachAfter):
		}
	}
}
