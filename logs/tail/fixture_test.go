package tail

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/filematch"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A recordingSink records lines in order, and can be set to reject them.
type recordingSink struct {
	lines      []string
	files      []string // the last element of the label filename, for each line
	times      map[*logs.Stream]int64
	rejections int // number of appends still to reject
	hold       func(logs.Entry) bool
	t          *testing.T
	dead       bool // the process has been killed, so every append fails

	// seen deduplicates lines as a queue does; nil disables that.
	seen map[lineID]bool
}

// A lineID is the key by which a queue deduplicates a line.
type lineID struct {
	origin uint64
	at     int64
}

var errRejected = errors.New("no room")

func (s *recordingSink) Append(_ context.Context, list []logs.Entry) error {
	if s.dead {
		return errRejected
	}
	if s.rejections > 0 {
		s.rejections--
		return errRejected
	}
	for _, e := range list {
		if s.times == nil {
			s.times = map[*logs.Stream]int64{}
		}
		if e.Time <= s.times[e.Stream] {
			s.t.Errorf("%q is not later than the line before", e.Line)
		}
		s.times[e.Stream] = e.Time
		if here := (lineID{e.Origin.ID, e.At}); s.seen != nil {
			if s.seen[here] {
				continue
			}
			s.seen[here] = true
		}
		if s.hold != nil && s.hold(e) {
			e.Origin.Hold(e.At)
			continue
		}
		s.lines, s.files = append(s.lines, string(e.Line)), append(s.files, filepath.Base(e.Stream.Labels.Get(labelFile)))
	}
	return nil
}

// A fixture is a Tailer that the test drives step by step, with a fake clock.
type fixture struct {
	*Tailer
	t             *testing.T
	dir           string
	sink          *recordingSink
	clock         time.Time
	disk          *vfs.Mem
	targets       []telemetry.Target
	config        Settings
	positionGroup *PositionGroup
	exclude       string          // __path_exclude__ of all targets, relative to dir
	birthTimes    map[inode]int64 // by the fake clock
}

// newFixture returns a fixture with an empty directory. The default target is app.log.
func newFixture(t *testing.T, s Settings, names ...string) *fixture {
	t.Helper()
	r := &fixture{t: t, dir: t.TempDir(), sink: &recordingSink{t: t}, clock: time.Now().Truncate(time.Microsecond), disk: vfs.NewMem(), config: s, birthTimes: map[inode]int64{}}
	if len(names) == 0 {
		names = []string{"app.log"}
	}
	r.selectFiles(names...)
	r.restart()
	t.Cleanup(func() { r.Tailer.stop() })
	return r
}

// selectFiles sets the targets of the next poll.
func (r *fixture) selectFiles(names ...string) {
	r.targets = nil
	for _, name := range names {
		r.targets = append(r.targets, labels.FromStrings(filematch.Path, r.path(name), "job", "test", filematch.Exclude, r.path(r.exclude)))
	}
	if r.Tailer != nil {
		r.SetTargets(r.targets)
	}
}

func (r *fixture) path(name string) string { return filepath.Join(r.dir, name) }

// restart simulates a kill, and starts a new Tailer on the same disk.
func (r *fixture) restart() {
	r.t.Helper()
	if r.Tailer != nil {
		r.positionGroup.leave(r.member)
		for _, files := range r.files.byInode {
			for _, f := range files {
				f.fd.Close()
			}
		}
		r.watcher.Close()
		r.disk.Intercept(nil)
		r.disk = r.disk.Crash()
		r.sink.dead = false
	}
	if r.config.MinPoll == 0 {
		r.config.MinPoll, r.config.MaxPoll = 250*time.Millisecond, 250*time.Millisecond
	}
	r.must(r.config.Validate())
	cfg := Config{Dir: "data", FS: r.disk, Log: slog.New(slog.DiscardHandler), PositionGroup: r.positionGroup, Flow: live.NewFlow()}
	r.Tailer = newTailer(cfg, r.config, func() time.Time { return r.clock })
	r.opener.findBirthTime = func(f *os.File) int64 {
		info, _ := statFile(f)
		return r.birthTimes[info.id]
	}
	if err := r.store.open(r.disk, "data", r.clock); err != nil && !strings.Contains(err.Error(), "damaged") {
		r.t.Fatal(err)
	}
	r.setWatcher(&filematch.Watcher{}) // no notifications: only the clock triggers checks
	r.policy.markStarted(r.clock)
	r.positionGroup.join(r.member)
	r.SetTargets(r.targets)
	r.SetSink(r.sink)
}

// startFirstAfter moves the clock, and starts a Tailer with an empty disk.
func (r *fixture) startFirstAfter(d time.Duration) {
	r.t.Helper()
	r.clock = r.clock.Add(d)
	r.disk = vfs.NewMem()
	r.restart()
}

// logTo redirects the logger that all parts share, until the next restart.
func (r *fixture) logTo(w io.Writer) { *r.cfg.Log = *slog.New(slog.NewTextHandler(w, nil)) }

// killAt kills the process after a number of disk changes and torn bytes of the next write.
func (r *fixture) killAt(changes, torn int) {
	cut := failAfter(changes, torn)
	r.disk.Intercept(func(op vfs.Op) error {
		err := cut(op)
		r.sink.dead = r.sink.dead || err != nil
		return err
	})
}

// advance moves the clock, polls, and reads all available lines.
func (r *fixture) advance(d time.Duration) {
	r.t.Helper()
	r.clock = r.clock.Add(d)
	r.Tailer.targets.lost = true // check every target
	r.poll(r.clock)
	r.readAll()
}

// readAll reads until no log is queued.
func (r *fixture) readAll() {
	r.t.Helper()
	for n := 0; ; n++ {
		more, err := r.forwardBatch(r.t.Context(), noRetry)
		if (!more && err == nil) || r.sink.dead {
			return
		}
		if n > 100_000 {
			r.t.Fatal("reading does not end")
		}
	}
}

// write appends to a file, creating it if necessary.
func (r *fixture) write(name, text string) {
	r.t.Helper()
	f, err := os.OpenFile(r.path(name), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		r.t.Fatal(err)
	}
	if _, err := f.WriteString(text); err != nil {
		r.t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		r.t.Fatal(err)
	}
	r.touch(name)
}

// touch sets the times of a file from the fake clock.
func (r *fixture) touch(name string) {
	r.t.Helper()
	r.clock = r.clock.Add(time.Millisecond)
	r.must(os.Chtimes(r.path(name), r.clock, r.clock))
	if info, _ := statPath(r.path(name)); r.birthTimes[info.id] == 0 {
		r.birthTimes[info.id] = r.clock.UnixNano()
	}
}

// truncate empties a file.
func (r *fixture) truncate(name string) {
	r.t.Helper()
	r.must(os.Truncate(r.path(name), 0))
	r.touch(name)
}

// must fails the test on an error.
func (r *fixture) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *fixture) rename(from, to string) {
	r.t.Helper()
	r.forgetBirth(to)
	r.must(os.Rename(r.path(from), r.path(to)))
}

func (r *fixture) remove(name string) {
	r.t.Helper()
	r.forgetBirth(name)
	r.must(os.Remove(r.path(name)))
}

// forgetBirth lets the next file with the same inode have its own time.
func (r *fixture) forgetBirth(name string) {
	if info, err := statPath(r.path(name)); err == nil {
		delete(r.birthTimes, info.id)
	}
}

// replace gives a name a new inode with the old content and more, as rsync does.
func (r *fixture) replace(name, more string) {
	r.t.Helper()
	b, err := os.ReadFile(r.path(name))
	r.must(err)
	r.write(".part", string(b)+more)
	r.rename(".part", name)
}

// noRetry makes forwardBatch return after one attempt.
var noRetry = func() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// copyTruncate imitates logrotate's option copytruncate.
func (r *fixture) copyTruncate(from, to string) {
	r.t.Helper()
	b, err := os.ReadFile(r.path(from))
	r.must(err)
	r.must(os.WriteFile(r.path(to), b, 0o600))
	r.touch(to)
	r.truncate(from)
}

// expectLines compares all lines delivered so far.
func (r *fixture) expectLines(want ...string) {
	r.t.Helper()
	if slices.Equal(r.sink.lines, want) {
		return
	}
	at := 0
	for at < min(len(want), len(r.sink.lines)) && want[at] == r.sink.lines[at] {
		at++
	}
	near := func(list []string) []string { return list[min(max(at-1, 0), len(list)):min(at+3, len(list))] }
	r.t.Fatalf("%d lines; want %d; from line %d on got %.100q, want %.100q", len(r.sink.lines), len(want), at, near(r.sink.lines), near(want))
}

// lines returns the lines numbered from from to to-1.
func lines(from, to int) string {
	var b strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&b, "line %d\n", i)
	}
	return b.String()
}

// upTo returns the first n numbered lines, for expectLines.
func upTo(n int) []string { return strings.Split(strings.TrimSuffix(lines(0, n), "\n"), "\n") }
