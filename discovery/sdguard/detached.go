package sdguard

import (
	"context"
	"time"

	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// detachAfter is how long a detached discoverer may take to return.
const detachAfter = time.Second

// A detached discoverer does not delay a reload or a shutdown. Its goroutine may outlive Run: the
// Consul and Kuma discoverers notice a cancelled context only at their next refresh, and the Nomad
// discoverer only after its request completes.
type detached struct{ sd.Discoverer }

func (d detached) Run(ctx context.Context, updates chan<- []*targetgroup.Group) {
	runDetached(ctx, func() { d.Discoverer.Run(ctx, updates) })
}

// A detachedPacker is the same for a discoverer of packed groups. client-go does not end its backoff
// when the context of a streamed list is cancelled.
type detachedPacker struct {
	detached
	packer targetlist.Discoverer
}

func (d detachedPacker) RunPacked(ctx context.Context, updates chan<- []targetlist.Group) {
	runDetached(ctx, func() { d.packer.RunPacked(ctx, updates) })
}

func runDetached(ctx context.Context, run func()) {
	done := make(chan struct{})
	supervise.NewGroup(ctx).Go(func() {
		defer close(done)
		run()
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
