package quarantine

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

func TestDeadlyTargetEndsAtMostThreeProcesses(t *testing.T) {
	f := func(nodes, deadly int, wipes bool) {
		for seed := range uint64(testenv.Pick(2, 30)) {
			t.Run(fmt.Sprintf("%d nodes, %d deadly, wipes %t, seed %d", nodes, deadly, wipes, seed), func(t *testing.T) {
				inWorld(t, seed, nodes, func(w *world) {
					w.wipes = wipes
					began := time.Now()
					for range deadly {
						w.addTarget(true)
					}
					time.Sleep(minBackoff)

					// Two deaths leave a last node, which skips the targets that the dead ones were reading.
					maxSkips := 0
					if nodes == deadly+1 {
						maxSkips = 2
					}

					share := w.measureShare(began.Add(time.Minute), 3*time.Minute)
					if w.countDeaths() > 3*deadly || share < 0.99 || w.findMostSkips() > maxSkips {
						t.Errorf("%d deaths, %.1f%% of the scrapes, %d skips", w.countDeaths(), 100*share, w.findMostSkips())
					}
					if text := w.describeConditions(); !strings.Contains(text, "target-set-aside target-60") {
						t.Errorf("the conditions are:\n%s", text)
					}
				})
			})
		}
	}
	f(1, 1, false)
	f(3, 1, false)
	f(3, 2, false)
	f(10, 1, true)
	f(10, 2, true)
}

// The target could end all three nodes before the first one is back.
func TestLastNodeWaitsForAPeerToRemember(t *testing.T) {
	for _, wipes := range []bool{false, true} {
		inWorld(t, 1, 3, func(w *world) {
			w.wipes = wipes
			w.restarts = func(int) time.Duration { return 40 * time.Second }
			began := time.Now()
			w.addTarget(true)
			time.Sleep(minBackoff)

			if share := w.measureShare(began, 3*time.Minute); w.countDeaths() != 3 || share < 0.99 {
				t.Errorf("wipes: %t: %d deaths, %.1f%% of the scrapes", wipes, w.countDeaths(), 100*share)
			}
		})
	}
}

func TestTargetThatWasReadBesideAnotherFatalOneIsSoonRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		innocent, fatal := Target{Key: 1, Interval: interval}, Target{Key: 2, Interval: interval}
		now := time.Now()
		q := Open(Config{FS: vfs.NewMem()})
		q.mergeLocked(board{
			"a": {Node: "a", ChangedAt: now, Reading: []mark{{Target: innocent, Strikes: 2, At: now}, {Target: fatal, Strikes: 1, At: now}}},
			"b": {Node: "b", ChangedAt: now, Reading: []mark{{Target: fatal, Strikes: 2, At: now.Add(time.Second)}}},
		})

		time.Sleep(2 * interval)
		_, innocentErr := q.Check(innocent, false)
		if _, fatalErr := q.Check(fatal, false); innocentErr != nil || fatalErr == nil {
			t.Errorf("got %v and %v; want only the fatal target to be set aside", innocentErr, fatalErr)
		}
	})
}

func TestReportEndsWhenTheTargetIsChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := Open(Config{FS: vfs.NewMem()})
		target := Target{Key: 1, Interval: interval}
		q.mergeLocked(board{"dead": {Node: "b", ChangedAt: time.Now(), Reading: []mark{{Target: target, Strikes: maxStrikes, At: time.Now()}}}})

		if _, err := q.Check(target, false); err == nil || len(q.Conditions()) != 1 {
			t.Errorf("got %v and %v", err, q.Conditions())
		}
		time.Sleep(2 * interval)
		if len(q.Conditions()) > 0 {
			t.Errorf("got %v", q.Conditions())
		}
	})
}

func TestTargetIsRetriedWithGrowingBackoffUntilItIsHarmless(t *testing.T) {
	inWorld(t, 1, 3, func(w *world) {
		w.restarts = func(int) time.Duration { return time.Second }
		deadly := w.addTarget(true)
		time.Sleep(time.Minute)

		for i, backoff := range []time.Duration{minBackoff, 2 * minBackoff, 4 * minBackoff} {
			time.Sleep(backoff)
			if w.countDeaths() != 4+i {
				t.Errorf("%d deaths after retry %d", w.countDeaths(), i+1)
			}
		}

		w.locked(func() { deadly.isDeadly = false })
		time.Sleep(8*minBackoff + time.Minute)
		w.locked(func() {
			if len(deadly.scraped) == 0 {
				t.Error("the corrected target is not scraped")
			}
		})
		if text := w.describeConditions(); text != "" {
			t.Errorf("the conditions are:\n%s", text)
		}
	})
}

func TestAnyNodeReleasesATarget(t *testing.T) {
	inWorld(t, 1, 10, func(w *world) {
		deadly := w.addTarget(true)
		time.Sleep(time.Minute)
		w.locked(func() { deadly.isDeadly = false })

		last := w.findProcess("node-9")
		if got := last.Release(""); len(got) > 0 {
			t.Errorf("an empty text has released %q", got)
		}
		if other, got := last.Release("target-1"), last.Release("-60"); len(other) > 0 || !slices.Equal(got, []string{"target-60"}) {
			t.Errorf("released %q and %q", other, got)
		}

		time.Sleep(refreshInterval + interval + time.Second)
		w.locked(func() {
			if len(deadly.scraped) == 0 {
				t.Error("the target is not scraped")
			}
		})
	})
}

func TestReleasedTargetThatIsStillDeadlyEndsThreeMoreProcesses(t *testing.T) {
	inWorld(t, 1, 1, func(w *world) {
		w.restarts = func(int) time.Duration { return time.Second }
		w.addTarget(true)
		time.Sleep(time.Minute)
		w.findProcess("node-0").Release("target-60")
		time.Sleep(minBackoff)

		if deaths := w.countDeaths(); deaths < 5 || deaths > 6 {
			t.Errorf("%d deaths", deaths)
		}
	})
}

func TestRepeatedCrashesAreReportedForAWhile(t *testing.T) {
	f := func(nodes int, wipes bool) {
		inWorld(t, 1, nodes, func(w *world) {
			w.wipes = wipes
			w.restarts = func(int) time.Duration { return time.Second }
			check := func(want string) {
				t.Helper()
				if got := w.describeConditions(); got != want {
					t.Errorf("%d nodes, after %d deaths: got %q; want %q", nodes, w.countDeaths(), got, want)
				}
			}

			for range minCrashes {
				check("")
				w.kill(w.findProcess("node-0"))
				time.Sleep(20 * time.Second)
			}
			check("node-0: crash-loop \n")

			time.Sleep(watchPeriod)
			check("")
		})
	}
	f(1, false)
	f(3, true)
}

func TestNothingIsWatchedWithoutACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		for range 2 * minCrashes {
			q := Open(Config{Node: "a", FS: disk, Path: "file"})
			if q.IsActive(true) || len(q.Conditions()) > 0 {
				t.Errorf("after a normal stop: active: %t, conditions %v", q.IsActive(true), q.Conditions())
			}

			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			q.Run(ctx)
			cancel()
		}
	})
}

func TestResponseOfAKeeperDoesNotGrowWithTheCluster(t *testing.T) {
	keeper := Open(Config{FS: vfs.NewMem()})
	for i := range 100 {
		name := fmt.Sprint("node-", i)
		response, err := keeper.Answer(t.Context(), name, encode(board{name: {Node: name, ChangedAt: time.Now()}}))
		if err != nil || strings.Count(string(response), `"node"`) != 1 {
			t.Fatalf("got %s, %v", response, err)
		}
	}
}

func TestSilentKeeperDelaysAScrapeOnlyBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := Open(Config{
			FS:         vfs.NewMem(),
			LastDeath:  time.Now,
			WatchPeers: func() ([]string, <-chan struct{}) { return []string{"b"}, nil },
			Ask: func(ctx context.Context, _ string, _ []byte) ([]byte, error) {
				<-ctx.Done()
				return nil, ctx.Err()
			},
		})
		go q.Run(t.Context())
		t.Cleanup(func() { time.Sleep(time.Minute) })

		began := time.Now()
		if err := (&Watch{q: q}).Begin(t.Context()); err != nil || time.Since(began) > announceTimeout {
			t.Errorf("got %v after %s", err, time.Since(began))
		}
	})
}

// Version 0.7.0 has written this file.
const storedFile = `{"process":"B","board":{"A":{"node":"a","version":2,"changed_at":"2000-01-01T00:00:00Z",` +
	`"cleared":[{"key":2,"name":"","strikes":0,"at":"2000-01-01T00:00:01Z"}]},` +
	`"B":{"node":"a","version":3,"changed_at":"2000-01-01T00:00:00Z","reading":[` +
	`{"key":1,"name":"http://a","strikes":2,"at":"2000-01-01T00:00:00Z"},` +
	`{"key":2,"name":"http://b","strikes":2,"at":"2000-01-01T00:00:00Z"}]}}}`

func TestStoredStrikesApply(t *testing.T) {
	f := func(content string, want ...uint64) {
		synctest.Test(t, func(t *testing.T) {
			disk := vfs.NewMem()
			if err := atomicfile.Write(disk, "file", []byte(content)); err != nil {
				t.Fatal(err)
			}

			q := Open(Config{Node: "a", FS: disk, Path: "file"})
			for key := range uint64(3) {
				if _, err := q.Check(Target{Key: key}, true); (err != nil) != slices.Contains(want, key) {
					t.Errorf("key %d in %s: %v", key, content, err)
				}
			}
		})
	}
	f(storedFile, 1)
	f(storedFile[:100])
	f("null")
}

func FuzzAnswer(f *testing.F) {
	var saved savedState
	if err := json.Unmarshal([]byte(storedFile), &saved); err != nil {
		f.Fatal(err)
	}
	f.Add(encode(saved.Board))
	f.Add([]byte(`{"A":{"reading":[{"key":1,"strikes":9223372036854775807,"at":"9999-12-31T23:59:59Z"}]}}`))

	f.Fuzz(func(t *testing.T, request []byte) {
		q := Open(Config{FS: vfs.NewMem()})
		if response, err := q.Answer(t.Context(), "", request); err == nil && !json.Valid(response) {
			t.Errorf("the response is %q", response)
		}
		_, _ = q.Check(Target{Key: 1}, true)
		q.Conditions()
	})
}
