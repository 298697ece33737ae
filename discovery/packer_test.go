package discovery

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/internal/telemetry/targetlist"
	"github.com/divvy-collector/divvy/telemetry"
)

// A fakePackedDiscoverer is both a configuration and its targetlist.Discoverer. It forwards the
// groups that the test sends.
type fakePackedDiscoverer struct {
	sd.StaticConfig
	sd.Discoverer
	groups chan []targetlist.Group
}

func (p fakePackedDiscoverer) NewDiscoverer(sd.DiscovererOptions) (sd.Discoverer, error) {
	return p, nil
}

func (p fakePackedDiscoverer) RunPacked(ctx context.Context, out chan<- []targetlist.Group) {
	for {
		select {
		case <-ctx.Done():
			return
		case groups := <-p.groups:
			out <- groups
		}
	}
}

func TestPackedGroupsArePublishedWhenTheyAreCompleteOrUrgent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		var sizes []int
		source := fakePackedDiscoverer{groups: make(chan []targetlist.Group)}
		p, err := New(Config{Source: source, Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry(), Publish: func(list []telemetry.Target) {
			mu.Lock()
			defer mu.Unlock()
			sizes = append(sizes, len(list))
		}})
		if err != nil {
			t.Fatal(err)
		}
		go p.Run(t.Context())
		send := func(name string, isUrgent bool) {
			source.groups <- []targetlist.Group{{Source: name, Targets: []telemetry.Target{labels.FromStrings("__address__", name)}, IsUrgent: isUrgent}}
		}
		check := func(after time.Duration, hasAnswered bool, want ...int) {
			t.Helper()
			time.Sleep(after)
			mu.Lock()
			defer mu.Unlock()
			if !slices.Equal(sizes, want) || p.HasAnswered() != hasAnswered {
				t.Fatalf("lists of %v targets, answered: %t; want %v", sizes, p.HasAnswered(), want)
			}
		}
		check(time.Minute, false, 0)
		send("a", false)
		check(time.Second, true, 0, 1)
		send("b", false)
		check(time.Second, true, 0, 1)
		send("c", true)
		check(time.Second, true, 0, 1, 3)
		if err := p.Update(source); err != nil {
			t.Fatal(err)
		}
		check(time.Hour, true, 0, 1, 3)
		send("a", false)
		check(time.Second, true, 0, 1, 3, 1)
	})
}
