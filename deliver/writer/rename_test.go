package writer

import (
	"context"
	"fmt"
	"path"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/deliver/httpsend"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// startOnDisk runs a Set on the real disk, because vfs.Mem cannot rename directories.
func (f *fleet) startOnDisk(dir string, name *string, url string) *node {
	n := &node{name: "a"}
	settingsOf := func(c testConfig) Settings {
		return Settings{
			Place:    deliver.Place{Name: *name, URL: c.url},
			HTTP:     &httpsend.Config{URL: c.url},
			Account:  account.DescribeURL("url", c.url),
			Delivery: deliver.Settings{Capacity: 100, MaxItems: 20, MinBackoff: time.Second, MaxBackoff: time.Second},
		}
	}
	n.Set = NewSet(Config{Dir: dir, FS: vfs.OS(), Items: "samples", Drain: time.Second}, settingsOf,
		func(e *Endpoint, _ testConfig) *testSignal { return &testSignal{Endpoint: e, fleet: f, node: n} })
	n.configure(f.t, testConfig{url: url})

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
			n := f.startOnDisk(dir, &name, "http://receiver")
			name = "new.name"
			if restarts {
				n.stop()
				n = f.startOnDisk(dir, &name, "http://receiver")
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
		e := &Endpoint{key: other.Key()}
		e.settings.Store(&Settings{Place: other})
		if got := findFormerKey(named, []*Endpoint{e}); got != "" {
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

		f.startOnDisk(dir, &named.Name, named.URL).stop()
		if f.countMissing("/own") != 0 || f.countMissing("/other") != 2 {
			t.Errorf("the receiver has %v", f.stored)
		}
	})
}

func TestQueueFollowsOnlyARenameOrACorrection(t *testing.T) {
	notFound := deliver.Answer{Outcome: deliver.Barred, Text: "404", Failure: condition.Failure{Status: 404}}

	// Each step is a name, and a URL. All but the last have the response.
	check := func(response deliver.Answer, wantMissing int, steps ...[2]string) {
		t.Helper()
		for _, restarts := range []bool{false, true} {
			runFleet(t, func(t *testing.T, f *fleet) {
				dir := t.TempDir()
				name := steps[0][0]
				f.setFault(func(_, _, _ string) deliver.Answer { return response })
				n := f.startOnDisk(dir, &name, steps[0][1])

				for _, step := range steps[1:] {
					f.nodes["a"] = n
					if err := f.write(t.Context(), "a", "/backlog"); err != nil {
						t.Fatal(err)
					}
					delete(f.nodes, "a")
					f.wait(3 * time.Second)

					name = step[0]
					if restarts {
						n.stop()
						n = f.startOnDisk(dir, &name, step[1])
					} else {
						n.configure(t, testConfig{url: step[1]})
					}
					f.wait(5 * time.Second)
				}
				defer n.stop()

				f.setFault(nil)
				f.wait(time.Minute)
				if got := f.countMissing(""); got != wantMissing || f.rejected > 0 {
					t.Errorf("%q, restarts: %t: %d are missing and %d rejected", steps, restarts, got, f.rejected)
				}
			})
		}
	}

	check(unavailable, 0, [2]string{"old.name", "http://a"}, [2]string{"new", "http://a"})
	check(unavailable, 0, [2]string{"old", "http://a"}, [2]string{"", "http://a"})
	check(unavailable, 1, [2]string{"old", "http://a?tenant=x"}, [2]string{"new", "http://a?tenant=y"})
	check(unavailable, 1, [2]string{"", "http://a/x"}, [2]string{"", "http://a/y"})
	check(notFound, 0, [2]string{"", "http://a/x"}, [2]string{"", "http://a/y"})
	check(notFound, 1, [2]string{"", "http://a/x?tenant=x"}, [2]string{"", "http://a/y?tenant=y"})
}

// A rollback also returns to the previous settings before the new ones have shown a fault.
func TestQueueReturnsWithItsURL(t *testing.T) {
	notFound := deliver.Answer{Outcome: deliver.Barred, Text: "404", Failure: condition.Failure{Status: 404}}

	// The first URL either passes its queue on, or keeps it while the second collects one.
	for _, responses := range [][2]deliver.Answer{{notFound, unavailable}, {unavailable, notFound}} {
		runFleet(t, func(t *testing.T, f *fleet) {
			f.setFault(func(_, url, _ string) deliver.Answer { return responses[strings.Count(url, "second")] })
			n := f.startOnDisk(t.TempDir(), new(""), "http://a/first")
			f.nodes["a"] = n
			defer n.stop()
			defer delete(f.nodes, "a")

			for _, url := range []string{"http://a/second", "http://a/first"} {
				if err := f.write(t.Context(), "a", "/backlog"); err != nil {
					t.Fatal(err)
				}
				f.wait(3 * time.Second)
				n.configure(t, testConfig{url: url})
				f.wait(5 * time.Second)
			}

			f.setFault(nil)
			f.wait(time.Minute)
			f.checkComplete()
		})
	}
}
