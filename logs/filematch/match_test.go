package filematch

import (
	"context"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition/conditiontest"
	"github.com/divvy-collector/divvy/telemetry"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// waitTimeout limits each wait. A passing test never reaches it.
const waitTimeout = 20 * time.Second

// createFiles creates empty files and their directories.
func createFiles(t *testing.T, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// joinPaths returns the paths of targets below dir.
func joinPaths(dir string, list []telemetry.Target) string {
	var out []string
	for _, t := range list {
		out = append(out, strings.TrimPrefix(t.Get(Path), dir+"/"))
	}
	return strings.Join(out, " ")
}

func TestPatternsFindFiles(t *testing.T) {
	dir := t.TempDir()
	createFiles(t, dir, "a.log", "b.log", "b.txt", "c/a.log", "c/d/e.log", "c/d/f.txt", "pods/x_1/app/0.log")
	if err := os.Symlink("a.log", filepath.Join(dir, "link.log")); err != nil {
		t.Fatal(err)
	}
	f := func(pattern, exclude, want string) {
		t.Helper()
		target := labels.FromStrings(Path, filepath.Join(dir, pattern), "job", "x")
		if exclude != "" {
			target = labels.FromStrings(Path, filepath.Join(dir, pattern), Exclude, filepath.Join(dir, exclude))
		}
		found := Expand(Config{Targets: []telemetry.Target{target}}, time.Now())
		if got := joinPaths(dir, found.Targets); got != want {
			t.Errorf("%s without %s finds %q; want %q", pattern, exclude, got, want)
		}
	}
	f("*.log", "", "a.log b.log link.log")
	f("*.log", "b*", "a.log link.log")
	f("**/*.log", "pods/**", "a.log b.log c/a.log c/d/e.log link.log")
	f("{a,b}.{log,txt}", "", "a.log b.log b.txt")
	f("c/**", "", "c/a.log c/d/e.log c/d/f.txt")
	f("pods/*1/*/*.log", "", "pods/x_1/app/0.log")
	f("a.log", "", "a.log")
	f("none/*.log", "", "")
	f("c", "", "")
}

func TestOldFilesAreLeftOut(t *testing.T) {
	dir := t.TempDir()
	createFiles(t, dir, "new.log", "old.log")
	now := time.Now()
	if err := os.Chtimes(filepath.Join(dir, "old.log"), now.Add(-2*time.Hour), now.Add(-2*time.Hour)); err != nil {
		t.Fatal(err)
	}
	c := Config{Targets: []telemetry.Target{labels.FromStrings(Path, dir+"/*")}, OlderThan: time.Hour}
	if got := joinPaths(dir, Expand(c, now).Targets); got != "new.log" {
		t.Errorf("found %q; want new.log", got)
	}

	c.HasUnread = func(path string, _ int64) bool { return filepath.Base(path) == "old.log" }
	if got := len(Expand(c, now).Targets); got != 2 {
		t.Errorf("found %d files; want also the old one with unread lines", got)
	}
}

// A deniedFS has a directory that this user may not enter.
type deniedFS struct{ fs.FS }

func (s deniedFS) Open(name string) (fs.File, error) {
	if strings.HasPrefix(name, "closed") {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrPermission}
	}
	return s.FS.Open(name)
}

func TestUnreadableDirectoriesAreReported(t *testing.T) {
	tree := deniedFS{fstest.MapFS{"open/a.log": {}, "closed/b.log": {}}}
	f := func(pattern, found, denied string) {
		t.Helper()
		l := searchLog{dirs: map[string]bool{}, denied: map[string]bool{}}
		if got := strings.Join(l.glob(tree, "/var/log", pattern), " "); got != found {
			t.Errorf("%s finds %q; want %q", pattern, got, found)
		}
		if got := strings.Join(slices.Sorted(maps.Keys(l.denied)), " "); got != denied {
			t.Errorf("%s is denied %q; want %q", pattern, got, denied)
		}
	}
	f("*/*.log", "open/a.log", "/var/log/closed")
	f("closed/b.log", "", "/var/log/closed")
	f("open/*.log", "open/a.log", "")
	f("none/*.log", "", "")
}

func TestInvalidPatternsAreRejected(t *testing.T) {
	for _, p := range []string{"/var/log/[a", "/var/log/{a,b"} {
		if err := (Config{Targets: []telemetry.Target{labels.FromStrings(Path, p)}}).Validate(); err == nil {
			t.Errorf("%s is accepted", p)
		}
	}
}

// A file in a new directory is found long before the next periodic scan.
func TestNewFilesAreFoundAtOnce(t *testing.T) {
	dir := t.TempDir()
	lists := make(chan string, 100)
	f := NewFinder(slog.New(slog.DiscardHandler), Config{Targets: []telemetry.Target{labels.FromStrings(Path, dir+"/pods/*/*.log")}, Every: time.Hour},
		func(list []telemetry.Target) { lists <- joinPaths(dir, list) })
	createFiles(t, dir, "pods/a/0.log")
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); f.Run(ctx) }()
	await := func(want string) {
		t.Helper()
		for timeout := time.After(waitTimeout); ; {
			select {
			case got := <-lists:
				if got == want {
					return
				}
			case <-timeout:
				t.Fatalf("never found %q", want)
			}
		}
	}
	await("pods/a/0.log")
	createFiles(t, dir, "pods/b/0.log")
	await("pods/a/0.log pods/b/0.log")
	if err := os.RemoveAll(filepath.Join(dir, "pods/a")); err != nil {
		t.Fatal(err)
	}
	await("pods/b/0.log")
	f.Update(Config{Targets: []telemetry.Target{labels.FromStrings(Path, dir+"/*")}, Every: time.Hour})
	await("")
	cancel()
	<-done
}

// BenchmarkExpand measures a scan of ten thousand files.
func BenchmarkExpand(b *testing.B) {
	dir := b.TempDir()
	for i := range 10_000 {
		if err := os.WriteFile(filepath.Join(dir, strconv.Itoa(i)+".log"), nil, 0o600); err != nil {
			b.Fatal(err)
		}
	}
	c := Config{Targets: []telemetry.Target{labels.FromStrings(Path, dir+"/*.log", "job", "x")}}
	for b.Loop() {
		Expand(c, time.Now())
	}
}

// A label path instead of __path__ is reported once.
func TestTargetsWithoutAPathAreNoted(t *testing.T) {
	var n Note
	f := func(isNew bool, want string, targets ...telemetry.Target) {
		t.Helper()
		if got := n.Set(targets); got != isNew || n.Text != want {
			t.Errorf("new %t: %q; want %t: %q", got, n.Text, isNew, want)
		}
	}
	good, bad := labels.FromStrings(Path, "/a"), labels.FromStrings("path", "/b", "job", "x")
	f(false, "", good)
	f(true, `1 of 2 targets have no label __path__, so no file is read for them; write __path__ = "/b" instead of path`, good, bad)
	f(false, "1 of 1 targets have no label __path__, so no file is read for them", labels.FromStrings("job", "x"))
	f(false, "")
	f(true, `1 of 1 targets have no label __path__, so no file is read for them; write __path__ = "/b" instead of path`, bad)
}

func TestOnlyWantedDirectoriesAreFaults(t *testing.T) {
	tree := deniedFS{fstest.MapFS{"open/a.log": {}, "closed/b.log": {}}}
	f := func(pattern, exclude, want string) {
		t.Helper()
		l := searchLog{dirs: map[string]bool{}, denied: map[string]bool{}, pattern: pattern, exclude: exclude}
		l.glob(tree, "/log", pattern)
		if got := strings.Join(slices.Sorted(maps.Keys(l.unreadable)), " "); got != want {
			t.Errorf("%s without %q: got %q, want %q", pattern, exclude, got, want)
		}
	}

	f("*/*.log", "", "/log/closed")
	f("**/*.log", "/log/**/*.gz", "/log/closed")
	f("closed/b.log", "", "/log/closed/b.log")
	f("**/*.log", "/log/closed/**", "")
	f("*/*.log", "{/other,/log/closed/*.log}", "")
	f("none/*.log", "", "")
}

func TestUnreadableDirectoryIsReportedWhileItIsSelected(t *testing.T) {
	lists := make(chan []telemetry.Target)
	f := NewFinder(slog.New(slog.DiscardHandler), Config{Every: time.Hour}, func(l []telemetry.Target) { lists <- l })
	f.search = func(c Config, _ time.Time) (Found, snapshot) {
		if c.Targets[0].Get(Path) == "/closed/*" {
			return Found{Unreadable: map[string]string{"/closed": "denied"}}, nil
		}
		return Found{Targets: c.Targets}, nil
	}
	selectFiles := func(pattern string) {
		f.Update(Config{Targets: []telemetry.Target{labels.FromStrings(Path, pattern)}, Every: time.Hour})
	}
	selectFiles("/closed/*")

	ledger := accounting.NewLedger()
	var running sync.WaitGroup
	running.Go(func() { f.Run(accounting.NewContext(t.Context(), ledger)) })
	t.Cleanup(running.Wait)

	<-lists
	conditiontest.Check(t, ledger.Conditions(), "input-unreadable /closed: denied")
	if got := f.FailingSources(); len(got) != 1 || got[0].Err != "denied" {
		t.Errorf("got sources %v", got)
	}

	selectFiles("/open/a")
	<-lists
	conditiontest.Check(t, ledger.Conditions())
}
