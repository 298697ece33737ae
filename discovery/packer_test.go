package discovery

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	sd "github.com/prometheus/prometheus/discovery"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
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
			select {
			case out <- groups:
			case <-ctx.Done():
			}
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

// A groupFeed sends groups to a running Provider, and records the lengths of its lists.
type groupFeed struct {
	groups chan []targetlist.Group

	mu    sync.Mutex
	sizes []int
}

// startGroupFeed runs a Provider until it has published a first list of size targets.
func startGroupFeed(t *testing.T, size int) *groupFeed {
	t.Helper()
	f := &groupFeed{groups: make(chan []targetlist.Group)}
	p, err := New(Config{
		Source:   fakePackedDiscoverer{groups: f.groups},
		Log:      slog.New(slog.DiscardHandler),
		Registry: prometheus.NewRegistry(),
		Publish: func(list []telemetry.Target) {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.sizes = append(f.sizes, len(list))
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	go p.Run(t.Context())

	var first []targetlist.Group
	for i := range size {
		first = append(first, makeNewGroup(fmt.Sprint("old-", i)))
	}
	f.groups <- first

	time.Sleep(settleDelay)
	f.takeSizes()
	return f
}

func makeNewGroup(name string) targetlist.Group {
	return targetlist.Group{Source: name, Targets: []telemetry.Target{labels.FromStrings("__address__", name)}, IsNew: true}
}

// takeSizes returns the lengths of the lists since its last call.
func (f *groupFeed) takeSizes() []int {
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()

	sizes := f.sizes
	f.sizes = nil
	return sizes
}

// Each pod exists for a second, and starts while the removal of the previous one is pending.
func TestShortPodsArePublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startGroupFeed(t, 100)
		for i := range 20 {
			pod := makeNewGroup(fmt.Sprint("job-", i))
			f.groups <- []targetlist.Group{pod}
			time.Sleep(minInterval)
			if got := f.takeSizes(); !slices.Equal(got, []int{101}) {
				t.Fatalf("pod %d: lists of %v targets; want one of 101", i, got)
			}

			time.Sleep(time.Second - minInterval)
			f.groups <- []targetlist.Group{{Source: pod.Source}}
		}
	})
}

func TestLongListsArePublishedLessOften(t *testing.T) {
	f := func(size, want int) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			feed := startGroupFeed(t, size)
			for i := range 105 {
				feed.groups <- []targetlist.Group{makeNewGroup(fmt.Sprint("job-", i))}
				time.Sleep(99 * time.Millisecond)
			}
			if got := len(feed.takeSizes()); got != want {
				t.Errorf("%d targets: %d lists in 10.4 s; want %d", size, got, want)
			}
		})
	}
	f(100, 41)
	f(20_000, 5)
	f(60_000, 2)
}
