package otelcol

import (
	"context"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// onDemandVariable is not an argument, because the chart also runs older images, which would
	// reject one.
	onDemandVariable = "DIVVY_POD_METADATA_ON_DEMAND"

	// demandTimeout is how long the first data waits for the list of pods. SDKs give up after 10 seconds.
	demandTimeout = 5 * time.Second
)

// A podDemand delays the watch of pods until data arrives, and that data until the pods are listed.
// A nil podDemand delays nothing.
type podDemand struct {
	hasData     atomic.Bool
	firstData   chan struct{}
	released    chan struct{}
	releaseOnce sync.Once
}

// newPodDemand returns nil unless onDemandVariable is true.
func newPodDemand() *podDemand {
	if os.Getenv(onDemandVariable) != "true" {
		return nil
	}
	return &podDemand{firstData: make(chan struct{}), released: make(chan struct{})}
}

// awaitData returns after the first call of awaitPods, or when ctx is done.
func (d *podDemand) awaitData(ctx context.Context) {
	select {
	case <-d.firstData:
	case <-ctx.Done():
	}
}

// awaitPods returns after the first call of release, or when ctx is done.
func (d *podDemand) awaitPods(ctx context.Context) {
	if d == nil {
		return
	}
	if d.hasData.CompareAndSwap(false, true) {
		close(d.firstData)
	}

	select {
	case <-d.released:
	case <-ctx.Done():
	}
}

func (d *podDemand) release() {
	if d != nil {
		d.releaseOnce.Do(func() { close(d.released) })
	}
}

func (d *podDemand) isIdle() bool { return d != nil && !d.hasData.Load() }
