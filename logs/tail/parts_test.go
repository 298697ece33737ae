package tail

import (
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/telemetry"
)

var discardLogger = slog.New(slog.DiscardHandler)

func selectPath(s *logSet, path string) *log {
	return s.selectLog(selection{path: path, labels: []telemetry.Labels{labels.FromStrings(labelFile, path)}})
}

// openText opens a new app.log with the given content.
func openText(t *testing.T, text string, l *log) *file {
	t.Helper()
	path := filepath.Join(t.TempDir(), "app.log")
	appendTo(t, path, text)
	o := fileOpener{settings: &Settings{}, chars: utf8Charset, findBirthTime: findBirthTime}
	f, err := o.openFile(path, l, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.fd.Close() })
	return f
}

func openEmptyStore(t *testing.T) *positionStore {
	t.Helper()
	s, err := openStore(vfs.NewMem(), "data")
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestInboxMergesUpdatesAndReportsThemOnce(t *testing.T) {
	var in inbox
	sink := &countingSink{}
	in.changeDesired(func(u *desiredState) { u.sink = sink })
	in.changeDesired(func(u *desiredState) { u.settings.FromEnd = true })
	if u := in.takeUpdate(); !u.isNew || !u.settings.FromEnd || u.sink != sink {
		t.Errorf("the first update is %+v; want both changes", u)
	}
	if u := in.takeUpdate(); u.isNew || in.loadSink() != sink {
		t.Errorf("the second update is %+v; want the same state, but not new", u)
	}
}

func TestLogSetQueuesEachLogOnce(t *testing.T) {
	s := newLogSet(discardLogger)
	a, b := selectPath(s, "a"), selectPath(s, "b")
	for _, l := range []*log{b, a, b} {
		s.enqueue(l)
	}
	s.enqueue(s.dequeue())
	if !slices.Equal(s.queue, []*log{a, b}) {
		t.Errorf("the queue is %v; want a, b", s.queue)
	}
}

func TestFileTableKeepsUnselectedLogUntilItsFileIsClosed(t *testing.T) {
	set := newLogSet(discardLogger)
	files, l := newFileTable(set, time.Now), selectPath(set, "a")
	f, selected := openText(t, "a\n", l), &target{path: l.path, log: l}
	f.setPosition(&position{id: f.id})
	files.addFile(f)
	files.attachFile(selected, f)
	files.followFile(f, l)
	files.detachFile(selected, time.Now())
	l.selected = false
	set.retireLog(l)
	set.publishLogs()
	if !files.detached[f] || files.findReader(f.pos) != f || len(set.listStatus(time.Now())) != 1 {
		t.Error("the detached file or its log was removed")
	}
	files.closeFile(f)
	set.publishLogs()
	if len(files.detached)+len(files.byInode)+len(set.listStatus(time.Now())) != 0 {
		t.Error("the closed file or its log remains")
	}
}

func TestOpenerDetectsFormat(t *testing.T) {
	f := func(text string, compressed bool, newline string) {
		t.Helper()
		if got := openText(t, text, nil); (got.compressed != nil) != compressed || string(got.chars.newline) != newline {
			t.Errorf("%q: compressed %t, newline %q; want %t, %q", text, got.compressed != nil, got.chars.newline, compressed, newline)
		}
	}
	f("a\n", false, "\n")
	f("\xff\xfea\x00", false, "\n\x00")
	f("\x1f\x8b\x08", true, "\n")
}

func TestStartPolicyPrefersImportedOffset(t *testing.T) {
	f := func(fromEnd bool, imported map[string]string, want int64) {
		t.Helper()
		opened := openText(t, "a\nb\nc", &log{})
		s := startPolicy{
			settings: &Settings{FromEnd: fromEnd}, store: openEmptyStore(t),
			imported: importedPositions{opened.path: imported},
		}
		s.store.firstStart = time.Now().Add(time.Hour)
		if got, err := s.findFirstLine(opened); got != want || err != nil {
			t.Errorf("from end %t, imported %v: got %d, %v; want %d", fromEnd, imported, got, err, want)
		}
	}
	f(false, nil, 0)
	f(true, nil, 4)
	f(true, map[string]string{"{}": "2"}, 2)
	f(true, map[string]string{"{}": "3"}, 0)
}

func TestRotationSearchOmitsExcludedAndUnrelatedFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "app.log")
	for _, suffix := range []string{"", ".1", ".2", ".txt"} {
		appendTo(t, path+suffix, "a\n")
	}
	s := rotationSearch{targets: newTargetSet()}
	if got := s.listRelatives(&log{path: path, exclusions: []string{path + ".2"}}, time.Now()); !slices.Equal(got, []string{path + ".1"}) {
		t.Errorf("got %q; want only app.log.1", got)
	}
}

func TestTrackerReleasesPositionOfReusedInode(t *testing.T) {
	c := contentTracker{store: openEmptyStore(t), targets: newTargetSet(), files: newFileTable(nil, time.Now)}
	f := openText(t, "new\n", nil)
	stale, current := c.store.add(f.id, f.path, f.birthTime), c.store.add(f.id, f.path, f.birthTime)
	stale.extendHead(strings.NewReader("old\n"), headBytes)
	current.extendHead(f.src, headBytes)
	if got := c.findByInode(f); got != current || stale.id != (inode{}) {
		t.Errorf("found %+v; the stale position has the inode %v", got, stale.id)
	}
}

func TestCheckerPollsIdleFilesLessOften(t *testing.T) {
	c := fileChecker{settings: &Settings{MinPoll: time.Second, MaxPoll: 5 * time.Second}, targets: newTargetSet()}
	f := func(watched bool, idle, want time.Duration) {
		t.Helper()
		now := time.Now()
		if got := c.findPollInterval(&target{watched: watched, file: &file{changed: now.Add(-idle)}}, now); got != want {
			t.Errorf("watched %t, idle for %v: got %v; want %v", watched, idle, got, want)
		}
	}
	f(false, 0, time.Second)
	f(false, 8*time.Second, 2*time.Second)
	f(false, time.Hour, 5*time.Second)
	f(true, time.Hour, maxPollInterval)
}

func TestReaderRepeatsBatchUntilItIsCommitted(t *testing.T) {
	r := batchReader{now: time.Now, store: openEmptyStore(t), logs: newLogSet(discardLogger), tracker: &contentTracker{}, batch: &batch{}}
	f := openText(t, "a\nb\nc", selectPath(r.logs, "a"))
	f.setPosition(r.store.add(f.id, f.path, 0))
	f.pos.extendHead(f.src, headBytes)
	f.seek(2)
	f.log.addFile(f)
	r.logs.enqueue(f.log)
	for range 2 {
		if entries, _ := r.prepareBatch(); len(entries) != 1 || string(entries[0].Line) != "b" || f.pos.off != 0 {
			t.Fatalf("before the commit: entries %v, position %d; want b, 0", entries, f.pos.off)
		}
	}
	r.commitBatch(time.Now())
	if _, isEmpty := r.prepareBatch(); !isEmpty || f.pos.off != 4 {
		t.Errorf("after the commit: empty %t, position %d; want true, 4", isEmpty, f.pos.off)
	}
}
