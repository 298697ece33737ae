package writer

import (
	"context"
	"fmt"
	"path"
	"sync"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/httpsend"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// startOnDisk runs a Set on the real disk, because vfs.Mem cannot rename directories.
func (f *fleet) startOnDisk(dir string, name *string) *node {
	n := &node{name: "a"}
	settingsOf := func(c testConfig) Settings {
		return Settings{
			Place:    deliver.Place{Name: *name, URL: c.url},
			HTTP:     &httpsend.Config{URL: c.url},
			Delivery: deliver.Settings{Capacity: 100, MaxItems: 20, MinBackoff: time.Second, MaxBackoff: time.Second},
		}
	}
	n.Set = NewSet(Config{Dir: dir, FS: vfs.OS(), Items: "samples", Drain: time.Second}, settingsOf,
		func(e *Endpoint, _ testConfig) *testSignal { return &testSignal{Endpoint: e, fleet: f, node: n} })
	n.configure(f.t, testConfig{url: "http://receiver"})

	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { n.Run(ctx) })
	n.stop = func() { cancel(); running.Wait() }
	f.wait(time.Second)
	return n
}

// storeSample writes a queue with the first sample of a series.
func (f *fleet) storeSample(dir, series string) {
	q, err := queue.Open(queue.Config{FS: vfs.OS(), Dir: dir})
	if err != nil {
		f.t.Fatal(err)
	}
	defer q.Close()

	now := time.Now().UnixMilli()
	if err := q.Append(queue.Record{Kind: 1, Lanes: 1, Items: 1, MinTime: now, MaxTime: now, Payload: fmt.Appendf(nil, "%s 0 ", series)}); err != nil {
		f.t.Fatal(err)
	}
	f.written[series]++
}

func TestEndpointThatGetsANameKeepsAllItsQueues(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		runFleet(t, func(t *testing.T, f *fleet) {
			dir := t.TempDir()
			key := deliver.Place{URL: "http://receiver"}.Key()
			main := path.Join(dir, key)
			f.storeSample(main, "/main")
			f.storeSample(main+"-from-1", "/guest")
			f.storeSample(path.Join(main+".tenants", escapeName(key+", tenant x")), "x/tenant")
			for _, marker := range []string{".guests/1 b.guest", ".tenants/of x.tenant"} {
				if err := createMarker(vfs.OS(), main+marker); err != nil {
					t.Fatal(err)
				}
			}

			f.startOutage()
			name := ""
			n := f.startOnDisk(dir, &name)
			name = "new.name"
			if restarts {
				n.stop()
				n = f.startOnDisk(dir, &name)
			} else {
				n.configure(t, testConfig{url: "http://receiver"})
			}
			defer n.stop()

			f.wait(5 * time.Second)
			f.setFault(nil)
			f.wait(20 * time.Second)
			f.checkComplete()
			if stored := ListStored(dir); len(stored) != 1 || stored[name] == nil {
				t.Errorf("the directory has %q", stored)
			}
		})
	}
}

func TestQueueOfAnotherEndpointIsNotInherited(t *testing.T) {
	named := deliver.Place{Name: "a", URL: "http://receiver"}
	unnamed := deliver.Place{URL: named.URL}
	for _, other := range []deliver.Place{unnamed, {Name: "b", URL: named.URL}, {Name: unnamed.Key(), URL: "http://other"}} {
		if got := FindFormerKey(named, []deliver.Place{named, other}); got != "" {
			t.Errorf("beside %v, got %q", other, got)
		}
	}

	runFleet(t, func(t *testing.T, f *fleet) {
		dir := t.TempDir()
		f.storeSample(named.Dir(dir), "/own")
		f.storeSample(unnamed.Dir(dir)+"-from-1", "/other-guest")
		f.storeSample(unnamed.Dir(dir), "/other")
		if err := createMarker(vfs.OS(), unnamed.Dir(dir)+".guests/1 b.guest"); err != nil {
			t.Fatal(err)
		}

		f.startOnDisk(dir, &named.Name).stop()
		if f.countMissing("/own") != 0 || f.countMissing("/other") != 2 {
			t.Errorf("the receiver has %v", f.stored)
		}
	})
}
