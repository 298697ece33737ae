package docker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/config"
	"github.com/prometheus/prometheus/model/labels"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/dockerclient"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/testkit/dockerfake"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testTimeout limits each wait. A passing test never reaches it.
const testTimeout = time.Minute

// A receiver is a sink that stores lines by their "of" label.
type receiver struct {
	mu      sync.Mutex
	lines   map[string][]string
	times   map[string][]int64
	changed chan struct{} // closed at every change
	closed  bool          // Append fails
	hold    bool          // Append holds each line
	held    []logs.Entry
}

func newReceiver() *receiver {
	return &receiver{lines: map[string][]string{}, times: map[string][]int64{}, changed: make(chan struct{})}
}

func (r *receiver) Append(_ context.Context, list []logs.Entry) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return errors.New("closed by the test")
	}
	for _, e := range list {
		key := e.Stream.Labels.Get("of")
		r.lines[key] = append(r.lines[key], string(e.Line))
		r.times[key] = append(r.times[key], e.Time)
		if r.hold {
			e.Origin.Hold(e.At)
			r.held = append(r.held, e)
		}
	}
	close(r.changed)
	r.changed = make(chan struct{})
	return nil
}

func (r *receiver) setClosed(closed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = closed
}

func (r *receiver) copyLines(key string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.lines[key])
}

func (r *receiver) copyTimes(key string) []int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.times[key])
}

// await waits until the lines of key are want.
func (r *receiver) await(t *testing.T, key string, want ...string) {
	t.Helper()
	timeout := time.After(testTimeout)
	for {
		r.mu.Lock()
		got, changed := slices.Clone(r.lines[key]), r.changed
		r.mu.Unlock()
		if slices.Equal(got, want) {
			return
		}
		if len(got) > len(want) {
			t.Fatalf("%s has %d lines; want %d:\n%s", key, len(got), len(want), difference(got, want))
		}
		select {
		case <-changed:
		case <-timeout:
			t.Fatalf("%s has %d lines; want %d:\n%s", key, len(got), len(want), difference(got, want))
		}
	}
}

// difference shows where two lists begin to differ.
func difference(got, want []string) string {
	at := 0
	for at < len(got) && at < len(want) && got[at] == want[at] {
		at++
	}
	short := func(list []string) (out []string) {
		for _, s := range list[min(at, len(list)):min(at+5, len(list))] {
			out = append(out, fmt.Sprintf("%.40s", s))
		}
		return out
	}
	return fmt.Sprintf("from line %d on there is %q; want %q", at, short(got), short(want))
}

// targetsOf returns the containers as targets; their streams have a label of=ID/STREAM.
func targetsOf(ids ...string) (out []Target) {
	for _, id := range ids {
		t := Target{ID: id, Labels: labels.FromStrings(labelID, id)}
		for i, name := range []string{"out", "err"} {
			t.Streams[i] = &logs.Stream{Labels: labels.FromStrings("of", id+"/"+name)}
		}
		out = append(out, t)
	}
	return out
}

// A runningSource runs until stop is called or the test ends.
type runningSource struct {
	*Source
	stop func()
}

// startSource runs a source until it is stopped.
func startSource(t *testing.T, d *dockerfake.Daemon, disk vfs.FS, next logs.Sink, ids ...string) runningSource {
	t.Helper()
	c, err := dockerclient.New(d.Host, config.DefaultHTTPClientConfig)
	if err != nil {
		t.Fatal(err)
	}
	s := New(Config{
		Client: c, Targets: targetsOf(ids...), Next: next, Every: time.Minute,
		Disk: disk, Dir: "dir", Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry(),
	})
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	stop := sync.OnceFunc(func() {
		cancel()
		select {
		case err := <-done:
			if err != nil {
				t.Error(err)
			}
		case <-time.After(testTimeout):
			t.Error("Run does not return when its context is cancelled")
		}
	})
	t.Cleanup(stop)
	return runningSource{s, stop}
}

// A position survives a restart of the container or of the source. Lines written in the meantime
// are delivered.
func TestStoppedContainerResumesAtItsPosition(t *testing.T) {
	d := dockerfake.Start(t)
	disk := vfs.NewMem()
	r := newReceiver()
	d.Create("a", false, nil)
	d.Run("a")
	s := startSource(t, d, disk, r, "a")
	d.Write("a", dockerfake.Stdout, 1000, "one\n")
	d.Write("a", dockerfake.Stdout, 1000, "two\r\n")
	r.await(t, "a/out", "one", "two")
	d.Write("a", dockerfake.Stdout, 1000, "three")
	d.Stop("a")
	r.await(t, "a/out", "one", "two", "three")
	d.Write("a", dockerfake.Stdout, 1001, "four\n")
	d.Run("a")
	r.await(t, "a/out", "one", "two", "three", "four")
	eventually(t, func() bool { return s.Statuses()[0].Lines == 4 && s.Statuses()[0].Waiting.IsZero() })
	s.stop()
	d.Stop("a")
	d.Write("a", dockerfake.Stdout, 1001, "five\n")
	startSource(t, d, disk.Crash(), r, "a")
	r.await(t, "a/out", "one", "two", "three", "four", "five")
}

// A container that becomes a target only after it has stopped is still read, even if the target is
// removed before its lines are forwarded.
func TestShortLivedContainerIsReadWhole(t *testing.T) {
	d, r := dockerfake.Start(t), newReceiver()
	d.Create("a", false, nil)
	d.Run("a")
	var want []string
	for i := range 1000 {
		want = append(want, fmt.Sprint("line ", i))
		d.Write("a", dockerfake.Stderr, int64(1+i/3), want[i]+"\n")
	}
	d.Stop("a")
	r.setClosed(true)
	s := startSource(t, d, vfs.NewMem(), r, "a")
	eventually(t, func() bool {
		return len(s.Statuses()) == 1 && strings.Contains(s.Statuses()[0].Problem, "closed by the test")
	})
	if st := s.Statuses()[0]; st.Waiting.Unix() != 0 || st.Waiting.IsZero() || st.Lines != 0 {
		t.Errorf("while lines wait, the status is %+v", st)
	}
	s.Update(Settings{Client: s.settings.Load().Client, Next: r, Every: time.Minute})
	r.setClosed(false)
	r.await(t, "a/err", want...)
	eventually(t, func() bool { return len(s.Statuses()) == 0 })
}

// eventually waits until ok returns true.
func eventually(t *testing.T, ok func() bool) {
	t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for begin := time.Now(); !ok(); <-tick.C {
		if time.Since(begin) > testTimeout {
			t.Fatal("timed out waiting for the condition")
		}
	}
}

// A stopped container is not polled again until it starts.
func TestIdleContainersCauseNoRequests(t *testing.T) {
	d, r := dockerfake.Start(t), newReceiver()
	for _, id := range []string{"stopped", "silent"} {
		d.Create(id, false, nil)
		d.Run(id)
		d.Write(id, dockerfake.Stdout, 1, "x\n")
	}
	d.Stop("stopped")
	s := startSource(t, d, vfs.NewMem(), r, "stopped", "silent")
	r.await(t, "stopped/out", "x")
	r.await(t, "silent/out", "x")
	eventually(t, func() bool { s.mu.Lock(); defer s.mu.Unlock(); return s.listening })
	count := func() int { return d.RequestCount("inspect") + d.RequestCount("logs") + d.RequestCount("events") }
	before := -1
	for idleRounds := 0; idleRounds < 20; idleRounds++ { // wait for the polls caused by opening the event stream
		if now := count(); now != before {
			before, idleRounds = now, 0
		}
		<-time.After(10 * time.Millisecond)
	}
	<-time.After(time.Second)
	if now := count(); now != before {
		t.Errorf("%d requests in a second", now-before)
	}
}

// Without events, stopped containers are polled periodically.
func TestStartIsNoticedWithoutEvents(t *testing.T) {
	d, r := dockerfake.Start(t), newReceiver()
	d.Deny("events", http.StatusForbidden)
	d.Create("a", false, nil)
	s := startSource(t, d, vfs.NewMem(), r, "a")
	s.Update(Settings{Client: s.settings.Load().Client, Next: r, Targets: targetsOf("a"), Every: time.Millisecond})
	eventually(t, func() bool { return d.RequestCount("logs") > 0 })
	d.Run("a")
	d.Write("a", dockerfake.Stdout, 1, "hello\n")
	r.await(t, "a/out", "hello")
}

// A line that a later stage holds is read again after a restart, until it is released.
func TestHeldLinesAreReadAgainAfterRestart(t *testing.T) {
	d := dockerfake.Start(t)
	disk := vfs.NewMem()
	r := newReceiver()
	d.Create("a", false, nil)
	d.Run("a")
	d.Write("a", dockerfake.Stdout, 5e9, "first\n")
	s := startSource(t, d, disk, r, "a")
	r.await(t, "a/out", "first")
	r.mu.Lock()
	r.hold = true
	r.mu.Unlock()
	d.Write("a", dockerfake.Stdout, 5e9, "held\n")
	r.await(t, "a/out", "first", "held")
	r.mu.Lock()
	r.hold = false
	r.mu.Unlock()
	d.Write("a", dockerfake.Stderr, 60e9, "other\n")
	r.await(t, "a/err", "other")
	eventually(t, func() bool { return getPosition(s.positions, "a").Streams[stderr].Lines == 1 })
	killed, again := disk.Crash(), newReceiver()
	for _, e := range r.held {
		e.Origin.Release(e.At)
	}
	eventually(t, func() bool { return getPosition(s.positions, "a").Streams[stdout].Lines == 2 })
	s.stop()

	s = startSource(t, d, killed, again, "a")
	again.await(t, "a/out", "held")
	s.stop()
	after := newReceiver()
	d.Write("a", dockerfake.Stdout, 61e9, "last\n")
	startSource(t, d, disk.Crash(), after, "a")
	after.await(t, "a/out", "last")
	for _, list := range []*receiver{again, after} {
		if got := list.copyLines("a/err"); len(got) > 0 {
			t.Errorf("%q was duplicated although no stage held it", got)
		}
	}
}

// A removed container leaves no position behind.
func TestPositionOfRemovedContainerIsDeleted(t *testing.T) {
	d, r := dockerfake.Start(t), newReceiver()
	for _, id := range []string{"a", "b"} {
		d.Create(id, false, nil)
		d.Run(id)
		d.Write(id, dockerfake.Stdout, 1e10, "x\n")
	}
	s := startSource(t, d, vfs.NewMem(), r, "a", "b")
	r.await(t, "a/out", "x")
	r.await(t, "b/out", "x")
	eventually(t, func() bool { s.mu.Lock(); defer s.mu.Unlock(); return s.listening })
	eventually(t, func() bool {
		return getPosition(s.positions, "a") != position{} && getPosition(s.positions, "b") != position{}
	})
	s.Update(Settings{Client: s.settings.Load().Client, Next: r, Targets: targetsOf("a"), Every: time.Minute})
	eventually(t, func() bool { return len(s.Statuses()) == 1 })
	for _, id := range []string{"a", "b"} {
		d.Stop(id)
		d.Remove(id)
		eventually(t, func() bool { return getPosition(s.positions, id) == position{} })
	}
}

// seedCount returns the number of random scenarios per test.
func seedCount(t *testing.T) uint64 {
	if testenv.IsShort(t) {
		return 2
	}
	return 8
}

// Each line arrives once and in order despite restarts and broken connections.
func TestEachLineArrivesOnce(t *testing.T) {
	for seed := range seedCount(t) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			d, sink := dockerfake.Start(t), newReceiver()
			d.Before23 = seed%2 == 0
			want := runChaos(t, rand.New(rand.NewPCG(seed, 1)), d, sink, false)
			for key, lines := range want {
				sink.await(t, key, lines...)
				if !slices.IsSorted(sink.copyTimes(key)) {
					t.Errorf("times of %s are not in order", key)
				}
			}
		})
	}
}

// A kill may duplicate lines, but loses none.
func TestKillLosesNoLines(t *testing.T) {
	for seed := range seedCount(t) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			d, sink := dockerfake.Start(t), newReceiver()
			want := runChaos(t, rand.New(rand.NewPCG(seed, 2)), d, sink, true)
			for key, lines := range want {
				eventually(t, func() bool {
					sink.mu.Lock()
					defer sink.mu.Unlock()
					next, seen := 0, map[string]bool{}
					for _, got := range sink.lines[key] {
						if next < len(lines) && got == lines[next] {
							next++
							seen[got] = true
						} else if !seen[got] {
							t.Fatalf("%.40s comes before %.40s", got, lines[next])
						}
					}
					return next == len(lines)
				})
			}
		})
	}
}

// runChaos makes three containers write while containers, the source and connections are stopped at
// random. It returns the written lines. With kill the source gets no time to save positions.
func runChaos(t *testing.T, r *rand.Rand, d *dockerfake.Daemon, sink *receiver, kill bool) map[string][]string {
	disk, ids := vfs.NewMem(), []string{"a", "bb", "terminal"}
	want := map[string][]string{}
	clock := map[string]int64{}
	up := map[string]bool{}
	for _, id := range ids {
		d.Create(id, id == "terminal", nil)
		d.Run(id)
		up[id] = true
	}
	s := startSource(t, d, disk, sink, ids...)
	now := int64(1e18)
	for range 400 {
		now += r.Int64N(5) * r.Int64N(1e9) // often the same time again
		id := ids[r.IntN(len(ids))]
		switch r.IntN(40) {
		case 0:
			d.AbortStreams()
		case 1, 2:
			up[id] = !up[id]
			if up[id] {
				d.Run(id)
			} else {
				d.Stop(id)
			}
		case 3:
			sink.setClosed(true) // reject all lines from now on
			killed := disk.Crash()
			s.stop()
			if !kill {
				killed = disk.Crash()
			}
			sink.setClosed(false)
			disk = killed
			s = startSource(t, d, disk, sink, ids...)
		case 4:
			<-time.After(time.Duration(r.IntN(30)) * time.Millisecond)
		default:
			if !up[id] {
				continue
			}
			stream, key := dockerfake.Stdout, id+"/out"
			if id != "terminal" && r.IntN(2) == 0 {
				stream, key = dockerfake.Stderr, id+"/err"
			}
			at := max(clock[key], now-r.Int64N(2e9)) // stamped a while before it is written
			clock[key] = at
			line := fmt.Sprint(key, " ", len(want[key]))
			if r.IntN(10) == 0 {
				line += strings.Repeat("x", r.IntN(60_000))
			}
			d.Write(id, stream, at, line+"\n")
			want[key] = append(want[key], line)
		}
	}
	return want
}

func TestContainerThatIsRemovedBeforeItBecomesATargetIsRead(t *testing.T) {
	d, r := dockerfake.Start(t), newReceiver()
	s := startSource(t, d, vfs.NewMem(), r)
	eventually(t, func() bool { s.mu.Lock(); defer s.mu.Unlock(); return s.listening })

	for _, id := range []string{"job", "excluded"} {
		d.Create(id, false, nil)
		d.Run(id)

		var l *earlyLog
		eventually(t, func() bool { s.mu.Lock(); defer s.mu.Unlock(); l = s.early[id]; return l != nil })
		<-l.opened

		d.Write(id, dockerfake.Stdout, 1, "one\n")
		d.Write(id, dockerfake.Stdout, 2, "two")
		d.Stop(id)
		d.Remove(id)
	}

	s.Update(Settings{Client: s.settings.Load().Client, Targets: targetsOf("job"), Next: r, Every: time.Minute})
	r.await(t, "job/out", "one", "two")
	if lines := r.copyLines("excluded/out"); len(lines) > 0 {
		t.Errorf("forwarded %q of a container that is no target", lines)
	}
}
