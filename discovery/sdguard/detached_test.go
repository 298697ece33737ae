package sdguard

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/discovery/targetgroup"

	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

type discovererFunc func()

func (f discovererFunc) Run(context.Context, chan<- []*targetgroup.Group) { f() }

func TestDetachedDiscovererDoesNotDelayShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start, nextRefresh := time.Now(), make(chan struct{})
		defer close(nextRefresh)
		detached{discovererFunc(func() { <-nextRefresh })}.Run(ctx, nil)
		if got, want := time.Since(start), time.Minute+detachAfter; got != want {
			t.Errorf("Run returned after %s; want %s", got, want)
		}
	})
}

// A slowPacker ignores its context for a minute.
type slowPacker struct{}

func (slowPacker) RunPacked(context.Context, chan<- []targetlist.Group) { <-time.After(time.Minute) }

func TestPackerDoesNotDelayAShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		begin := time.Now()
		detachedPacker{packer: slowPacker{}}.RunPacked(ctx, nil)
		if took := time.Since(begin); took != detachAfter {
			t.Errorf("the shutdown has taken %s", took)
		}
		time.Sleep(time.Minute)
	})
}
