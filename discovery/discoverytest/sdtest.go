// Package discoverytest is the contract test for discovery providers. Every mechanism that a test can
// control must pass it: existing targets are published, deleted targets are removed, and no
// resources leak.
package discoverytest

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	sd "github.com/prometheus/prometheus/discovery"

	"github.com/divvy-collector/divvy/discovery"
	"github.com/divvy-collector/divvy/telemetry"
)

// A Source is a set of targets that a provider watches and a test can change.
type Source struct {
	Config sd.Config
	Set    func(t *testing.T, addresses ...string) // replaces all targets
}

// waitTimeout limits the wait for a list. Only a failing test waits that long.
const waitTimeout = 20 * time.Second

// TestProvider runs the contract tests. Each subtest calls open for a new source without targets.
func TestProvider(t *testing.T, open func(t *testing.T) Source) {
	t.Run("PublishesExistingTargets", func(t *testing.T) {
		s := open(t)
		s.Set(t, "b:1", "a:1")
		r := startProvider(t, s)
		r.awaitAddresses("b:1", "a:1")
	})

	t.Run("FollowsChanges", func(t *testing.T) {
		s := open(t)
		s.Set(t, "a:1")
		r := startProvider(t, s)
		r.awaitAddresses("a:1")
		s.Set(t, "a:1", "c:3")
		r.awaitAddresses("a:1", "c:3")
	})

	t.Run("RemovesDeletedTargets", func(t *testing.T) {
		s := open(t)
		s.Set(t, "a:1", "b:1")
		r := startProvider(t, s)
		r.awaitAddresses("a:1", "b:1")
		s.Set(t)
		r.awaitAddresses()
	})

	t.Run("PublishesEmptyList", func(t *testing.T) {
		s := open(t)
		s.Set(t)
		startProvider(t, s).awaitAddresses()
	})

	t.Run("FollowsAnUpdate", func(t *testing.T) {
		s := open(t)
		s.Set(t, "a:1")
		r := startProvider(t, s)
		r.awaitAddresses("a:1")

		if err := r.provider.Update(s.Config); err != nil {
			t.Fatal(err)
		}
		s.Set(t, "a:1", "b:1")
		r.awaitAddresses("a:1", "b:1")
	})

	t.Run("EmptiesItsRegistry", func(t *testing.T) {
		reg := prometheus.NewRegistry()
		for range 2 { // a name registered twice is an error
			inner := prometheus.NewRegistry()
			if _, err := discovery.New(newConfig(open(t), inner, nil)); err != nil {
				t.Fatal(err)
			}
			if err := reg.Register(inner); err != nil {
				t.Fatal(err)
			}
			if !reg.Unregister(inner) {
				t.Error("the metrics of a provider cannot be unregistered")
			}
		}
	})
}

// A runningProvider is a provider under test.
type runningProvider struct {
	t        *testing.T
	provider *discovery.Provider
	lists    chan []telemetry.Target
	seen     [][]telemetry.Target
}

// startProvider runs a provider for s until the test ends; then Run must return.
func startProvider(t *testing.T, s Source) *runningProvider {
	t.Helper()

	r := &runningProvider{t: t, lists: make(chan []telemetry.Target, 1024)}
	p, err := discovery.New(newConfig(s, prometheus.NewRegistry(), func(list []telemetry.Target) { r.lists <- list }))
	if err != nil {
		t.Fatal(err)
	}
	r.provider = p

	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		p.Run(ctx)
		close(done)
	}()
	t.Cleanup(func() {
		cancel()
		select {
		case <-done:
		case <-time.After(waitTimeout):
			t.Error("Run does not return when its context is cancelled")
		}
	})
	return r
}

func newConfig(s Source, reg prometheus.Registerer, publish func([]telemetry.Target)) discovery.Config {
	return discovery.Config{
		Source:   s.Config,
		Name:     "discovery.test.default",
		Log:      slog.New(slog.DiscardHandler),
		Registry: reg,
		Publish:  publish,
		Every:    10 * time.Millisecond,
	}
}

// awaitAddresses reads lists until one has exactly these addresses, in this order.
func (r *runningProvider) awaitAddresses(want ...string) {
	r.t.Helper()
	timeout := time.After(waitTimeout)
	for {
		select {
		case list := <-r.lists:
			r.seen = append(r.seen, list)
			got := []string(nil)
			for _, l := range list {
				got = append(got, l.Get("__address__"))
			}
			if cmp.Equal(got, want) {
				return
			}
		case <-timeout:
			r.t.Fatalf("no list with addresses %v; seen %v", want, r.seen)
		}
	}
}
