package filematch

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestDelayIsShortUnlessScansAreExpensive(t *testing.T) {
	f := func(cost, untilNext, want time.Duration) {
		t.Helper()
		if got := chooseDelay(cost, untilNext); got != want {
			t.Errorf("after %s: got %s, want %s", cost, got, want)
		}
	}
	f(time.Millisecond, 10*time.Second, minDelay)
	f(4*time.Millisecond, 10*time.Second, 200*time.Millisecond)
	f(40*time.Millisecond, 10*time.Second, 500*time.Millisecond)
	f(200*time.Millisecond, 10*time.Second, 2*time.Second)
	f(time.Second, 9*time.Second, 9*time.Second)
	f(time.Minute, -50*time.Second, minDelay)
}

// The wait stands for a CPU limit, and so takes real time.
func TestStalledScanDoesNotDelayTheNext(t *testing.T) {
	const stall = 100 * time.Millisecond
	cost := measureCPUTime(func() { <-time.After(stall) })
	if cost <= 0 || cost > stall/2 {
		t.Errorf("a scan that waits for %s costs %s", stall, cost)
	}
}

// The patterns of all pods begin in the same directory.
func TestSearchReadsEachDirectoryOnce(t *testing.T) {
	dir := t.TempDir()
	var c Config
	for _, uid := range []string{"1", "2", "3"} {
		createFiles(t, dir, "shop_cart_"+uid+"/app/0.log")
		c.Targets = append(c.Targets, labels.FromStrings(Path, dir+"/*"+uid+"/app/*.log"))
	}

	found, observed := searchFiles(c, time.Now())
	if len(found.Targets) != 3 {
		t.Errorf("found %v", found.Targets)
	}

	isRead := map[string]bool{}
	for _, d := range observed {
		if d.isList && isRead[d.path] {
			t.Errorf("%s is read again", d.path)
		}
		isRead[d.path] = isRead[d.path] || d.isList
	}
}

// The kubelet creates the directory of a pod, that of a container and the log one after another,
// so each may appear between a scan and the start of the watch that would report it.
func TestFilesInNewNestedDirectoriesAreFound(t *testing.T) {
	dir := t.TempDir()
	const depth = 3
	pattern := dir + strings.Repeat("/*", depth) + "/*.log"

	counts := make(chan int, 100)
	c := Config{Targets: []telemetry.Target{labels.FromStrings(Path, pattern)}, Every: time.Hour}
	f := NewFinder(slog.New(slog.DiscardHandler), c, func(list []telemetry.Target) { counts <- len(list) })

	// Each search is followed by the next level, until the log exists.
	path := dir
	f.search = func(c Config, now time.Time) (Found, snapshot) {
		found, observed := searchFiles(c, now)
		switch level := strings.Count(strings.TrimPrefix(path, dir), "/"); {
		case level < depth:
			path += "/d"
			if err := os.Mkdir(path, 0o755); err != nil {
				t.Error(err)
			}
		case level == depth:
			path += "/0.log"
			if err := os.WriteFile(path, nil, 0o644); err != nil {
				t.Error(err)
			}
		}
		return found, observed
	}

	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() { f.Run(t.Context()) })

	for timeout := time.After(waitTimeout); ; {
		select {
		case n := <-counts:
			if n == 1 {
				return
			}
		case <-timeout:
			t.Fatal("the log is not found")
		}
	}
}

func TestLoopsOfLinksAreNotFollowed(t *testing.T) {
	root := t.TempDir()
	for _, dir := range []string{"logs/a", "other"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, dir, "app.log"), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for link, to := range map[string]string{"logs/current": ".", "logs/a/up": "../..", "logs/b": "../other", "other/back": "../logs"} {
		if err := os.Symlink(to, filepath.Join(root, link)); err != nil {
			t.Fatal(err)
		}
	}

	for _, pattern := range []string{"/logs/**/*.log", "/logs/**/app.log"} {
		found := Expand(Config{Targets: []telemetry.Target{labels.FromStrings(Path, root+pattern)}}, time.Now()).Targets
		if len(found) != 2 || found[0].Get(Path) != root+"/logs/a/app.log" || found[1].Get(Path) != root+"/logs/b/app.log" {
			t.Errorf("%s matches %v", pattern, found)
		}
	}
}
