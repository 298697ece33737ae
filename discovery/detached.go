package discovery

import (
	"context"
	"time"

	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/internal/supervise"
)

// ignoresCancellation reports whether Prometheus' discoverer of that name notices a cancelled
// context only at its next refresh.
func ignoresCancellation(name string) bool { return name == "consul" || name == "kuma" }

// detachAfter is how long a detached discoverer may take to return.
const detachAfter = time.Second

// A detached discoverer does not delay a reload or a shutdown by its refresh interval. Its
// goroutine may outlive Run: it is waiting for a timer then, and returns without another request.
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
