package tail

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/filematch"
	"github.com/divvy-collector/divvy/telemetry"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// waitTimeout limits each wait. A passing test never reaches it.
const waitTimeout = 20 * time.Second

// A countingSink counts lines, and optionally records them.
type countingSink struct {
	n     atomic.Int64
	block atomic.Pointer[chan struct{}] // while set, Append waits for it

	mu    sync.Mutex
	lines []string // nil: they are not kept
}

func (c *countingSink) Append(ctx context.Context, list []logs.Entry) error {
	if gate := c.block.Load(); gate != nil {
		select {
		case <-*gate:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range list {
		if c.lines != nil {
			c.lines = append(c.lines, string(e.Line))
		}
	}
	c.n.Add(int64(len(list)))
	return nil
}

func (c *countingSink) waitForLines(t testing.TB, n int64) {
	t.Helper()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(waitTimeout); c.n.Load() < n; <-tick.C {
		if time.Now().After(end) {
			t.Fatalf("%d lines arrived; want %d", c.n.Load(), n)
		}
	}
}

// startTailer follows files until the returned function is called.
func startTailer(t testing.TB, s logs.Sink, dir string, paths ...string) (*Tailer, func()) {
	t.Helper()
	tailer, err := New(Config{Dir: dir, Log: slog.New(slog.DiscardHandler)}, Settings{MinPoll: 250 * time.Millisecond, MaxPoll: 250 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	var targets []telemetry.Target
	for _, path := range paths {
		targets = append(targets, labels.FromStrings(filematch.Path, path))
	}
	tailer.SetSink(s)
	tailer.SetTargets(targets)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() { defer close(done); _ = tailer.Run(ctx) }()
	return tailer, func() { cancel(); <-done }
}

func appendTo(t testing.TB, path, text string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err == nil {
		_, err = f.WriteString(text)
	}
	if err != nil || f.Close() != nil {
		t.Fatal(err)
	}
}

// While the sink blocks, the log is rotated three times and the old files are deleted. All lines
// are delivered afterwards.
func TestRotationsWhileTheSinkBlocks(t *testing.T) {
	dir, data := t.TempDir(), t.TempDir()
	path := filepath.Join(dir, "app.log")
	gate := make(chan struct{})
	c := &countingSink{lines: []string{}}
	c.block.Store(&gate)
	appendTo(t, path, lines(0, 10))
	tailer, stop := startTailer(t, c, data, path)
	defer stop()
	waitForOpenFiles := func(n int) {
		t.Helper()
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for end := time.Now().Add(waitTimeout); ; <-tick.C {
			tailer.filesMu.Lock()
			open := len(tailer.files.byInode)
			tailer.filesMu.Unlock()
			if open == n {
				return
			}
			if time.Now().After(end) {
				t.Fatalf("%d files are open; want %d", open, n)
			}
		}
	}
	waitForOpenFiles(1)
	for i := 1; i < 4; i++ {
		if err := os.Rename(path, path+".1"); err != nil {
			t.Fatal(err)
		}
		appendTo(t, path+".1", lines(10*i, 10*i+5)) // the program is late
		appendTo(t, path, lines(10*i+5, 10*i+10))
		waitForOpenFiles(i + 1)
		if err := os.Remove(path + ".1"); err != nil {
			t.Fatal(err)
		}
	}
	close(gate)
	c.waitForLines(t, 40)
	if got := strings.Join(c.lines, "\n") + "\n"; got != lines(0, 40) {
		t.Errorf("got\n%s", got)
	}
}

// A restart with lines in flight loses no line, and duplicates no acknowledged one.
func TestRunResumesAfterRestart(t *testing.T) {
	dir, data := t.TempDir(), t.TempDir()
	path := filepath.Join(dir, "app.log")
	c := &countingSink{lines: []string{}}
	for i := range 5 {
		_, stop := startTailer(t, c, data, path)
		appendTo(t, path, lines(100*i, 100*i+100))
		if i%2 == 0 {
			c.waitForLines(t, int64(100*i+100))
		}
		stop()
	}
	_, stop := startTailer(t, c, data, path)
	c.waitForLines(t, 500)
	stop()
	if got := strings.Join(c.lines, "\n") + "\n"; got != lines(0, 500) {
		t.Errorf("%d lines", len(c.lines))
	}
}

// readCPUTime returns the CPU time of the process.
func readCPUTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkLine measures a line of 200 bytes, from a file to a counting sink.
func BenchmarkLine(b *testing.B) {
	dir, data := b.TempDir(), b.TempDir()
	path := filepath.Join(dir, "app.log")
	line := strings.Repeat("x", 199) + "\n"
	const perFile = 1_000_000
	if err := os.WriteFile(path, []byte(strings.Repeat(line, perFile)), 0o600); err != nil {
		b.Fatal(err)
	}
	b.SetBytes(200)
	c := &countingSink{}
	used := time.Duration(0)
	total := 0
	for total < b.N {
		if err := os.RemoveAll(data); err != nil {
			b.Fatal(err)
		}
		before, from := readCPUTime(), c.n.Load()
		_, stop := startTailer(b, c, data, path)
		c.waitForLines(b, from+perFile)
		stop()
		used += readCPUTime() - before
		total += perFile
	}
	b.ReportMetric(float64(used.Nanoseconds())/float64(total), "cpu-ns/line")
}

// BenchmarkIdleFiles measures ten thousand idle files, in percent of a core.
func BenchmarkIdleFiles(b *testing.B) {
	dir, data := b.TempDir(), b.TempDir()
	var paths []string
	for i := range 10_000 {
		paths = append(paths, filepath.Join(dir, fmt.Sprintf("%d.log", i)))
		if err := os.WriteFile(paths[i], []byte("a\n"), 0o600); err != nil {
			b.Fatal(err)
		}
	}
	c := &countingSink{}
	start := readCPUTime()
	tailer, stop := startTailer(b, c, data, paths...)
	for c.n.Load() < 10_000 {
		<-time.After(10 * time.Millisecond)
	}
	b.ReportMetric((readCPUTime()-start).Seconds()*1000, "start-cpu-ms")
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	b.ReportMetric(float64(m.HeapAlloc)/10_000, "heap-B/file")
	const duration = 20 * time.Second
	before := readCPUTime()
	<-time.After(duration)
	b.ReportMetric(100*(readCPUTime()-before).Seconds()/duration.Seconds(), "%cpu")
	_ = tailer
	stop()
}

// A syncingSink counts the calls of Sync.
type syncingSink struct {
	countingSink
	syncs atomic.Int64
}

func (s *syncingSink) Sync() error {
	s.syncs.Add(1)
	return nil
}

func TestLinesAreSyncedWithThePosition(t *testing.T) {
	path := filepath.Join(t.TempDir(), "app.log")
	appendTo(t, path, "line\n")
	sink := &syncingSink{}
	_, stop := startTailer(t, sink, t.TempDir(), path)
	sink.waitForLines(t, 1)
	stop()

	if sink.syncs.Load() == 0 {
		t.Error("the sink was not synced")
	}
}
