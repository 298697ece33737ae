package journal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/logs"
)

// waitTimeout limits each wait. A passing test never reaches it.
const waitTimeout = 30 * time.Second

// A recordingSink records the lines that it accepts.
type recordingSink struct {
	mu       sync.Mutex
	lines    []string
	ids      []string      // by which a queue deduplicates the lines
	more     chan struct{} // has a token after each batch
	onAppend func(list []logs.Entry) error
}

func newRecordingSink() *recordingSink { return &recordingSink{more: make(chan struct{}, 1)} }

func (s *recordingSink) Append(_ context.Context, list []logs.Entry) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.onAppend != nil {
		if err := s.onAppend(list); err != nil {
			return err
		}
	}
	for _, e := range list {
		s.lines = append(s.lines, string(e.Line))
		s.ids = append(s.ids, fmt.Sprint(e.Origin.ID, e.At))
	}
	select {
	case s.more <- struct{}{}:
	default:
	}
	return nil
}

// waitForLines waits until there are n lines, and returns them.
func (s *recordingSink) waitForLines(t *testing.T, n int) []string {
	t.Helper()
	timeout := time.After(waitTimeout)
	for {
		s.mu.Lock()
		lines := slices.Clone(s.lines)
		s.mu.Unlock()
		if len(lines) >= n {
			return lines
		}
		select {
		case <-s.more:
		case <-timeout:
			t.Fatalf("%d lines; want %d", len(lines), n)
		}
	}
}

// startJournal runs a journal until stop is called.
func startJournal(t *testing.T, j *Journal) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- j.Run(ctx) }()
	return sync.OnceFunc(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

// createSampleDir returns a directory with the named samples, and their messages.
func createSampleDir(t *testing.T, names ...string) (string, []string) {
	t.Helper()
	dir := t.TempDir()
	var messages []string
	for _, name := range names {
		if err := os.WriteFile(filepath.Join(dir, name+".journal"), loadSample(t, name+".journal"), 0o600); err != nil {
			t.Fatal(err)
		}
		messages = append(messages, messagesOf(parseExport(t, loadSample(t, name+".export")))...)
	}
	return dir, messages
}

// messagesOf returns the MESSAGE fields of records.
func messagesOf(records []record) []string {
	var out []string
	for _, r := range records {
		for _, f := range r.Fields {
			if text, ok := strings.CutPrefix(f, "MESSAGE="); ok {
				out = append(out, text)
			}
		}
	}
	return out
}

func TestRestartResumesAfterThePosition(t *testing.T) {
	dir, want := createSampleDir(t, "compact")
	state := t.TempDir()
	cfg := Config{Path: dir, Dir: state, Labels: labelsOf("job", "j")}
	first := newRecordingSink()
	cfg.Next = []logs.Sink{first}
	j := New(cfg)
	stop := startJournal(t, j)
	if diff := cmp.Diff(want, first.waitForLines(t, len(want))); diff != "" {
		t.Error(diff)
	}
	stop()
	if s := j.Status(); s.Err != nil || s.Cursor == "" || !s.Time.After(epoch) {
		t.Errorf("status %+v", s)
	}

	more, added := createSampleDir(t, "regular")
	if err := os.Rename(filepath.Join(more, "regular.journal"), filepath.Join(dir, "b.journal")); err != nil {
		t.Fatal(err)
	}
	second := newRecordingSink()
	cfg.Next = []logs.Sink{second}
	defer startJournal(t, New(cfg))()
	if diff := cmp.Diff(added, second.waitForLines(t, len(added))); diff != "" {
		t.Errorf("after a restart with another file:\n%s", diff)
	}
}

// A kill during Append repeats only that batch, with the same IDs.
func TestKillRepeatsOneBatch(t *testing.T) {
	needWriter(t)
	dir := t.TempDir()
	writeJournal(t, filepath.Join(dir, "a.journal"), newMachine(3, epoch).exportEntries(4000))
	want := messagesOf(readWithJournalctl(t, filepath.Join(dir, "a.journal")))
	for kill := range 4 {
		state := t.TempDir()
		killed := t.TempDir()
		batches := 0
		before := 0
		k := newRecordingSink()
		k.onAppend = func([]logs.Entry) error {
			batches++
			if batches == kill+1 {
				before = len(k.lines)
				return os.CopyFS(filepath.Join(killed, "state"), os.DirFS(state)) // the state that a kill would leave
			}
			return nil
		}
		stop := startJournal(t, New(Config{Path: dir, Dir: state, Labels: labelsOf("job", "j"), Next: []logs.Sink{k}}))
		k.waitForLines(t, len(want))
		stop()
		again := newRecordingSink()
		stop = startJournal(t, New(Config{Path: dir, Dir: filepath.Join(killed, "state"), Labels: labelsOf("job", "j"), Next: []logs.Sink{again}}))
		if diff := cmp.Diff(want[before:], again.waitForLines(t, len(want)-before)); diff != "" {
			t.Errorf("killed in batch %d:\n%.2000s", kill+1, diff)
		}
		stop()
		if diff := cmp.Diff(k.ids[before:], again.ids); diff != "" {
			t.Errorf("killed in batch %d:\n%.2000s", kill+1, diff)
		}
	}
}

// Lines that a stage holds are read again after a restart, from the start of their batch.
func TestHeldLinesAreReadAgain(t *testing.T) {
	dir, want := createSampleDir(t, "compact", "regular")
	state := t.TempDir()
	cfg := Config{Path: dir, Dir: state, Labels: labelsOf("job", "j")}
	k := newRecordingSink()
	k.onAppend = func(list []logs.Entry) error {
		last := list[len(list)-1]
		last.Origin.Hold(last.At)
		return nil
	}
	cfg.Next = []logs.Sink{k}
	stop := startJournal(t, New(cfg))
	k.waitForLines(t, len(want))
	stop()
	again := newRecordingSink()
	cfg.Next = []logs.Sink{again}
	defer startJournal(t, New(cfg))()
	if got := again.waitForLines(t, 1); got[0] != want[0] {
		t.Errorf("begins with %q", got[0])
	}
}

// A line is retried until it is accepted, even if the sink is replaced.
func TestRejectedLinesAreRetried(t *testing.T) {
	dir, want := createSampleDir(t, "compact")
	cfg := Config{Path: dir, Dir: t.TempDir(), Labels: labelsOf("job", "j")}
	rejected := make(chan struct{}, 100)
	bad, good := newRecordingSink(), newRecordingSink()
	bad.onAppend = func([]logs.Entry) error { rejected <- struct{}{}; return errors.New("full") }
	cfg.Next = []logs.Sink{bad}
	j := New(cfg)
	defer startJournal(t, j)()
	<-rejected
	<-rejected
	if err := j.Status().Err; err == nil || !strings.Contains(err.Error(), "full") {
		t.Errorf("the status error is %v", err)
	}
	if s := j.Status(); s.Waiting.IsZero() || s.Lines != 0 {
		t.Errorf("while lines are rejected, the status is %+v", s)
	}
	cfg.Next = []logs.Sink{good}
	j.Update(cfg)
	if diff := cmp.Diff(want, good.waitForLines(t, len(want))); diff != "" {
		t.Error(diff)
	}
	for end := time.Now().Add(waitTimeout); ; runtime.Gosched() {
		if s := j.Status(); s.Waiting.IsZero() && s.Unread == 0 && s.Lines == int64(len(want)) {
			break
		} else if time.Now().After(end) {
			t.Fatalf("after all lines were accepted, the status is %+v", s)
		}
	}
}

// The unread bytes are proportional to the unread entries.
func TestUnreadIsAShareOfTheFile(t *testing.T) {
	f := func(seen, entries uint64, open bool, want int64) {
		t.Helper()
		m := inputFile{file: &file{header: header{objects: 1000, end: 9000, entries: entries}, seen: seen}}
		if open {
			m.fd = os.Stdin
		}
		if got := m.estimateUnread(); got != want {
			t.Errorf("%d of %d: %d; want %d", seen, entries, got, want)
		}
	}
	f(0, 0, true, 0)
	f(0, 4, true, 8000)
	f(3, 4, true, 2000)
	f(4, 4, true, 0)
	f(0, 4, false, 0)
}

func TestOldEntriesAreNotRead(t *testing.T) {
	needWriter(t)
	dir, _ := createSampleDir(t, "compact")
	writeJournal(t, filepath.Join(dir, "now.journal"), newMachine(3, time.Now().Add(-time.Minute)).exportEntries(50))
	want := messagesOf(readWithJournalctl(t, filepath.Join(dir, "now.journal")))
	k := newRecordingSink()
	j := New(Config{Path: dir, Dir: t.TempDir(), MaxAge: time.Hour, Labels: labelsOf("job", "j"), Next: []logs.Sink{k}})
	defer startJournal(t, j)()
	if diff := cmp.Diff(want, k.waitForLines(t, len(want))); diff != "" {
		t.Error(diff)
	}
}

// The entries are a day old at the second start, and the first one has found none.
func TestMaxAgeAppliesOnlyAtTheFirstStart(t *testing.T) {
	for _, isDamaged := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			dir, want := createSampleDir(t, "compact")
			k := newRecordingSink()
			cfg := Config{Path: t.TempDir(), Dir: t.TempDir(), MaxAge: time.Hour, Labels: labelsOf("job", "j"), Next: []logs.Sink{k}}
			run := func() {
				defer startJournal(t, New(cfg))()
				synctest.Sleep(time.Second)
			}

			time.Sleep(time.Until(epoch))
			run()
			if isDamaged {
				if err := os.WriteFile(filepath.Join(cfg.Dir, "position"), []byte("damaged"), 0o600); err != nil {
					t.Fatal(err)
				}
			}

			cfg.Path = dir
			for range 2 {
				time.Sleep(24 * time.Hour)
				run()
				if diff := cmp.Diff(want, k.lines); diff != "" {
					t.Error(diff)
				}
			}
		})
	}
}

// The cursor that Alloy has saved is where reading begins, in all files.
func TestReadingStartsAtAlloyCursor(t *testing.T) {
	dir, _ := createSampleDir(t, "compact", "lz4") // of the same times, counted by two sources
	state := t.TempDir()
	last := parseExport(t, loadSample(t, "compact.export"))[59].Cursor
	text := fmt.Sprintf("positions:\n  ? path: cursor-loki.source.journal.a\n    labels: \"\"\n  : %q\n", last)
	if err := os.WriteFile(filepath.Join(state, "positions.yml"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	k := newRecordingSink()
	j := New(Config{Path: dir, Dir: state, ID: "loki.source.journal.a", Labels: labelsOf("job", "j"), Next: []logs.Sink{k}})
	stop := startJournal(t, j)
	defer stop()
	name := filepath.Join(dir, "later.journal")
	writeJournal(t, name, newMachine(8, epoch.Add(time.Hour)).exportEntries(30))
	want := messagesOf(readWithJournalctl(t, name))
	if diff := cmp.Diff(want, k.waitForLines(t, len(want))); diff != "" {
		t.Error(diff)
	}
}

// New entries are read while they are written, and while files are renamed.
func TestJournalIsFollowedThroughRotation(t *testing.T) {
	needWriter(t)
	dir := t.TempDir()
	k := newRecordingSink()
	j := New(Config{Path: dir, Dir: t.TempDir(), Labels: labelsOf("job", "j"), Next: []logs.Sink{k}})
	defer startJournal(t, j)()
	m := newMachine(5, epoch)
	var want []string
	for i := range 3 {
		live := filepath.Join(dir, "system.journal")
		cmd := exec.CommandContext(t.Context(), writer, "-o", live, "-")
		in, err := cmd.StdinPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		for range 3 {
			export := m.exportEntries(50)
			want = append(want, messagesOf(parseExport(t, export))...)
			// The writer completes an entry only when the next one starts.
			if _, err := in.Write(export); err != nil {
				t.Fatal(err)
			}
			k.waitForLines(t, len(want)-1)
		}
		if err := os.Rename(live, filepath.Join(dir, fmt.Sprintf("system@%d.journal", i))); err != nil {
			t.Fatal(err)
		}
		_ = in.Close()
		if err := cmd.Wait(); err != nil {
			t.Fatal(err)
		}
		k.waitForLines(t, len(want))
	}
	if diff := cmp.Diff(want, k.waitForLines(t, len(want))); diff != "" {
		t.Errorf("%.2000s", diff)
	}
}

func TestStatusReportsReadErrors(t *testing.T) {
	f := func(err error, files map[string][]byte, want string) {
		t.Helper()
		dir := t.TempDir()
		for name, b := range files {
			if err := os.WriteFile(filepath.Join(dir, name), b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		r := newReadSession(New(Config{}), Config{Path: dir}, nil)
		defer r.merger.close()
		r.merger.refresh(time.Now())
		if err != nil {
			r.merger.errs = []error{err}
		}
		if got := fmt.Sprint(r.findProblem(nil)); !strings.Contains(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	f(nil, nil, "there are no journal files in ")
	f(nil, map[string][]byte{"a.journal": []byte("x")}, "a.journal: it is not a journal file")
	future := bytes.Clone(loadSample(t, "compact.journal")[:4096])
	future[12] |= 1 << 5
	f(nil, map[string][]byte{"a.journal": future}, "newer than this version of divvy")
	f(fmt.Errorf("read: %w", fs.ErrPermission), nil, "group systemd-journal")
}

// A syncingSink counts the calls of Sync.
type syncingSink struct {
	*recordingSink
	syncs atomic.Int64
}

func (s *syncingSink) Sync() error {
	s.syncs.Add(1)
	return nil
}

func TestLinesAreSyncedWithThePosition(t *testing.T) {
	dir, want := createSampleDir(t, "compact")
	sink := &syncingSink{recordingSink: newRecordingSink()}
	stop := startJournal(t, New(Config{Path: dir, Dir: t.TempDir(), Labels: labelsOf("job", "j"), Next: []logs.Sink{sink}}))
	sink.waitForLines(t, len(want))
	stop()

	if sink.syncs.Load() == 0 {
		t.Error("the sink was not synced")
	}
}
