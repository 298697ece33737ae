package writer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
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
	return f.startEndpoints(Config{Dir: dir, FS: vfs.OS()}, func(string) string { return *name }, testConfig{url: url})
}

// startEndpoints runs a Set whose endpoints have the names that nameOf returns for their URLs.
func (f *fleet) startEndpoints(cfg Config, nameOf func(url string) string, configs ...testConfig) *node {
	n := &node{name: "a"}
	settingsOf := func(c testConfig) Settings {
		return Settings{
			Place:    deliver.Place{Name: nameOf(c.url), URL: c.url},
			HTTP:     &httpsend.Config{URL: c.url},
			Account:  account.DescribeURL("url", c.url),
			Delivery: deliver.Settings{Capacity: 100, MaxItems: 20, MinBackoff: time.Second, MaxBackoff: time.Second},
		}
	}
	cfg.Items = "samples"
	cfg.Drain = time.Second
	n.Set = NewSet(cfg, settingsOf,
		func(e *Endpoint, _ testConfig) *testSignal { return &testSignal{Endpoint: e, fleet: f, node: n} })
	if err := n.Update(configs); err != nil {
		f.t.Fatal(err)
	}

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

	denied := deliver.Answer{Outcome: deliver.Barred, Text: "401", Failure: condition.Failure{Status: 401}}
	check(denied, 0, [2]string{"", "http://a?token=1"}, [2]string{"", "http://a?token=2"})
	check(denied, 1, [2]string{"old", "http://a?token=1"}, [2]string{"new", "http://a?token=2"})
	check(notFound, 0, [2]string{"old", "http://a/x?token=1"}, [2]string{"new", "http://a/y?token=1"})
}

// A failingRenames is a disk on which only a number of directories can be renamed, as before a crash.
type failingRenames struct {
	vfs.FS
	left atomic.Int64
}

func (d *failingRenames) Rename(from, to string) error {
	if info, err := os.Stat(from); err == nil && info.IsDir() && d.left.Add(-1) < 0 {
		return errors.New("crashed")
	}
	return d.FS.Rename(from, to)
}

func TestQueueStaysWithItsTenantWhenNamesAreReassigned(t *testing.T) {
	const reloads = -1

	// The endpoints x and y have a sample for the tenants a and b. after has the new name for each tenant.
	check := func(after map[string]string, renames int, want string) {
		t.Helper()
		runFleet(t, func(t *testing.T, f *fleet) {
			const prefix = "http://receiver?tenant="
			names := map[string]string{"a": "x", "b": "y"}
			nameOf := func(url string) string { return names[strings.TrimPrefix(url, prefix)] }
			listConfigs := func() (list []testConfig) {
				for _, tenant := range slices.Sorted(maps.Keys(names)) {
					list = append(list, testConfig{url: prefix + tenant})
				}
				return list
			}

			cfg := Config{Dir: t.TempDir(), FS: vfs.OS()}
			f.storeSample(path.Join(cfg.Dir, "x"), "a/1")
			f.storeSample(path.Join(cfg.Dir, "y"), "b/1")
			f.startOutage()
			n := f.startEndpoints(cfg, nameOf, listConfigs()...)

			names = after
			if renames != reloads {
				n.stop()
				disk := &failingRenames{FS: vfs.OS()}
				disk.left.Store(int64(renames))
				if renames < 2 { // later crashes are those of an ordinary rename
					f.startEndpoints(Config{Dir: cfg.Dir, FS: disk}, nameOf, listConfigs()...).stop()
				}
				n = f.startEndpoints(cfg, nameOf, listConfigs()...)
			} else if err := n.Update(listConfigs()); err != nil {
				t.Fatal(err)
			}
			f.wait(5 * time.Second)

			sent := map[string]bool{}
			f.setFault(func(_, url, tenant string) deliver.Answer {
				if tenant != "" {
					sent[tenant+">"+strings.TrimPrefix(url, prefix)] = true
				}
				return deliver.Answer{Outcome: deliver.Taken}
			})
			f.wait(time.Minute)
			n.stop()

			if got := strings.Join(slices.Sorted(maps.Keys(sent)), " "); got != want {
				t.Errorf("%v, %d renames: got %q; want %q", after, renames, got, want)
			}
		})
	}

	for _, renames := range []int{reloads, 1, 2} {
		check(map[string]string{"a": "y", "b": "x"}, renames, "a>a b>b")
	}
	for _, renames := range []int{reloads, 2} {
		check(map[string]string{"a": "y", "b": "z"}, renames, "a>a b>b")
		check(map[string]string{"a": "y"}, renames, "a>a")
		check(map[string]string{"c": "x", "a": "z"}, renames, "a>a")
		check(map[string]string{"a": "x", "c": "y"}, renames, "a>a b>c") // a correction
	}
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
