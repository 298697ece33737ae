package sdguard

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/discovery/targetgroup"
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
