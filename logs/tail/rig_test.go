package tail

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/match"
	"github.com/divvy-collector/divvy/logs/notice"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/vfs"
)

// A sink remembers lines, in order, and refuses them when it is told to.
type sink struct {
	lines  []string
	files  []string // the last element of the label filename, for each line
	times  map[*logs.Stream]int64
	refuse int // how many appends to refuse
	hold   func(logs.Entry) bool
	t      *testing.T
	dead   bool // the process is: nothing is appended any more

	// had is what a log leaves out when it comes again; nil: nothing is.
	had map[lineID]bool
}

// A lineID names a line as logs know it.
type lineID struct {
	origin uint64
	at     int64
}

var errRefused = errors.New("no room")

func (s *sink) Append(_ context.Context, list []logs.Entry) error {
	if s.dead {
		return errRefused
	}
	if s.refuse > 0 {
		s.refuse--
		return errRefused
	}
	for _, e := range list {
		if s.times == nil {
			s.times = map[*logs.Stream]int64{}
		}
		if e.Time <= s.times[e.Stream] {
			s.t.Errorf("%q is not later than the line before", e.Line)
		}
		s.times[e.Stream] = e.Time
		if here := (lineID{e.Origin.ID, e.At}); s.had != nil {
			if s.had[here] {
				continue
			}
			s.had[here] = true
		}
		if s.hold != nil && s.hold(e) {
			e.Origin.Hold(e.At)
			continue
		}
		s.lines, s.files = append(s.lines, string(e.Line)), append(s.files, filepath.Base(e.Stream.Labels.Get(labelFile)))
	}
	return nil
}

// A rig is a Tailer whose looks and steps the test makes, at the times that it says.
type rig struct {
	*Tailer
	t       *testing.T
	dir     string
	sink    *sink
	clock   time.Time
	disk    *vfs.Mem
	targets []telemetry.Target
	config  Settings
	circle  *Circle
	exclude string          // __path_exclude__ of all targets, relative to dir
	births  map[inode]int64 // by the clock of the rig
}

// newRig returns a rig whose target is app.log in an empty directory.
func newRig(t *testing.T, s Settings, names ...string) *rig {
	t.Helper()
	r := &rig{t: t, dir: t.TempDir(), sink: &sink{t: t}, clock: time.Now(), disk: vfs.NewMem(), config: s, births: map[inode]int64{}}
	if len(names) == 0 {
		names = []string{"app.log"}
	}
	r.aim(names...)
	r.restart()
	t.Cleanup(func() { r.Tailer.stop() })
	return r
}

// aim sets the targets of the next look.
func (r *rig) aim(names ...string) {
	r.targets = nil
	for _, name := range names {
		r.targets = append(r.targets, labels.FromStrings(match.Path, r.path(name), "job", "test", match.Exclude, r.path(r.exclude)))
	}
	if r.Tailer != nil {
		r.SetTargets(r.targets)
	}
}

func (r *rig) path(name string) string { return filepath.Join(r.dir, name) }

// restart kills the process and starts the next one on what is on the disk.
func (r *rig) restart() {
	r.t.Helper()
	if r.Tailer != nil {
		r.circle.leave(r.Tailer)
		for _, files := range r.open {
			for _, f := range files {
				f.fd.Close()
			}
		}
		r.notices.Close()
		r.disk.Intercept(nil)
		r.disk = r.disk.Crash()
		r.sink.dead = false
	}
	if r.config.MinPoll == 0 {
		r.config.MinPoll, r.config.MaxPoll = 250*time.Millisecond, 250*time.Millisecond
	}
	var err error
	r.Tailer, err = New(Config{Dir: "data", FS: r.disk, Log: slog.New(slog.DiscardHandler), Circle: r.circle}, r.config)
	if err != nil {
		r.t.Fatal(err)
	}
	r.findBirthTime = func(f *os.File) int64 {
		info, _ := statFile(f)
		return r.births[info.id]
	}
	r.now = func() time.Time { return r.clock }
	if r.store, err = openStore(r.disk, "data"); err != nil && !strings.Contains(err.Error(), "damaged") {
		r.t.Fatal(err)
	}
	r.notices = &notice.Watcher{} // none: the clock alone makes it look
	r.started = r.clock
	r.circle.join(r.Tailer)
	r.SetTargets(r.targets)
	r.SetSink(r.sink)
}

// killAt lets the process live for some more changes of its disk and a part of one.
func (r *rig) killAt(changes, torn int) {
	cut := after(changes, torn)
	r.disk.Intercept(func(op vfs.Op) error {
		err := cut(op)
		r.sink.dead = r.sink.dead || err != nil
		return err
	})
}

// pass lets time go by, looks, and reads all that there is.
func (r *rig) pass(d time.Duration) {
	r.t.Helper()
	r.clock = r.clock.Add(d)
	r.Tailer.targets.lost = true // every place is looked at
	r.poll(r.clock)
	r.read1()
}

// read1 reads all that was seen.
func (r *rig) read1() {
	r.t.Helper()
	for n := 0; ; n++ {
		more, err := r.step(r.t.Context(), noRetry)
		if !more && err == nil || r.sink.dead {
			return
		}
		if n > 100_000 {
			r.t.Fatal("reading does not end")
		}
	}
}

// write appends to a file, or makes it.
func (r *rig) write(name, text string) {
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
	r.stamp(name)
}

// stamp gives a file that was written to the time of the rig.
func (r *rig) stamp(name string) {
	r.t.Helper()
	r.clock = r.clock.Add(time.Millisecond)
	r.do(os.Chtimes(r.path(name), r.clock, r.clock))
	if info, _ := statPath(r.path(name)); r.births[info.id] == 0 {
		r.births[info.id] = r.clock.UnixNano()
	}
}

// truncate empties a file.
func (r *rig) truncate(name string) {
	r.t.Helper()
	r.do(os.Truncate(r.path(name), 0))
	r.stamp(name)
}

// do fails the test on an error.
func (r *rig) do(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) rename(from, to string) {
	r.t.Helper()
	r.forgetBirth(to)
	r.do(os.Rename(r.path(from), r.path(to)))
}

func (r *rig) remove(name string) {
	r.t.Helper()
	r.forgetBirth(name)
	r.do(os.Remove(r.path(name)))
}

// forgetBirth lets the next file with the same inode have its own time.
func (r *rig) forgetBirth(name string) {
	if info, err := statPath(r.path(name)); err == nil {
		delete(r.births, info.id)
	}
}

// replace gives a name a new inode with the old content and more, as rsync does.
func (r *rig) replace(name, more string) {
	r.t.Helper()
	b, err := os.ReadFile(r.path(name))
	r.do(err)
	r.write(".part", string(b)+more)
	r.rename(".part", name)
}

// noRetry makes a step return after one attempt.
var noRetry = func() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// copyTruncate does what logrotate does with that option.
func (r *rig) copyTruncate(from, to string) {
	r.t.Helper()
	b, err := os.ReadFile(r.path(from))
	r.do(err)
	r.do(os.WriteFile(r.path(to), b, 0o600))
	r.stamp(to)
	r.truncate(from)
}

// expect compares all lines that came so far.
func (r *rig) expect(want ...string) {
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

// lines returns numbered lines, from one number up to before another.
func lines(from, to int) string {
	var b strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&b, "line %d\n", i)
	}
	return b.String()
}

// upTo returns what expect wants of numbered lines.
func upTo(n int) []string { return strings.Split(strings.TrimSuffix(lines(0, n), "\n"), "\n") }
