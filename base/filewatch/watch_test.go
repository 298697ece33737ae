package filewatch

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestPollsOncePerInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute+time.Second)
		defer cancel()
		polls := 0
		Watch(ctx, Config{Path: "/nowhere/at/all", Every: 10 * time.Second, Poll: true, Log: slog.New(slog.DiscardHandler)}, func() { polls++ })
		if polls != 6 {
			t.Errorf("polled %d times in a minute; want 6", polls)
		}
	})
}

// A file that is being written is read when it is complete.
func TestWritingInPiecesIsReadOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "secret")
		writeFile(t, path, "")
		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()
		go func() {
			time.Sleep(995 * time.Millisecond) // a poll falls between the writes
			for i := range 5 {
				writeFile(t, path, "piece"+strings.Repeat(" piece", i))
				time.Sleep(20 * time.Millisecond)
			}
		}()
		var seen []string
		Watch(ctx, Config{Path: path, Every: time.Second, Poll: true, Log: slog.New(slog.DiscardHandler)}, func() {
			text, _ := os.ReadFile(path)
			seen = append(seen, string(text))
		})
		whole := "piece" + strings.Repeat(" piece", 4)
		if len(seen) != 2 || seen[0] != whole || seen[1] != whole {
			t.Errorf("read %q", seen)
		}
	})
}

func TestConstantlyChangingFileIsRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "log")
		writeFile(t, path, "")
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		var writer sync.WaitGroup
		defer writer.Wait()
		writer.Go(func() {
			for n := 1; ctx.Err() == nil; n++ {
				writeFile(t, path, strings.Repeat("x", n))
				time.Sleep(10 * time.Millisecond)
			}
		})
		polls := 0
		Watch(ctx, Config{Path: path, Every: time.Second, Poll: true, Log: slog.New(slog.DiscardHandler)}, func() { polls++ })
		if polls == 0 {
			t.Error("never read")
		}
	})
}

// startWatch runs Watch until the test ends, and sends the file's content at each callback.
func startWatch(t *testing.T, path string) <-chan string {
	t.Helper()
	seen := make(chan string, 1024)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	t.Cleanup(func() { cancel(); wg.Wait() })
	wg.Go(func() {
		// Polling is the fallback for an event that occurs before the watcher has started.
		cfg := Config{Path: path, Every: 500 * time.Millisecond, Log: slog.New(slog.DiscardHandler)}
		Watch(ctx, cfg, func() {
			text, _ := os.ReadFile(path)
			seen <- string(text)
		})
	})
	return seen
}

func awaitContent(t *testing.T, seen <-chan string, want string) {
	t.Helper()
	timeout := time.After(20 * time.Second)
	for {
		select {
		case got := <-seen:
			if got == want {
				return
			}
		case <-timeout:
			t.Fatalf("never read %q", want)
		}
	}
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestWritesAndReplacementsAreSeen(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "secret")
	writeFile(t, path, "one")
	seen := startWatch(t, path)
	writeFile(t, path, "two")
	awaitContent(t, seen, "two")
	writeFile(t, path+".next", "three")
	if err := os.Rename(path+".next", path); err != nil {
		t.Fatal(err)
	}
	awaitContent(t, seen, "three")
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	awaitContent(t, seen, "")
	writeFile(t, path, "four")
	awaitContent(t, seen, "four")
}

// Kubernetes swaps a link to a directory by renaming another over it.
func TestSwappedLinksAreSeen(t *testing.T) {
	dir := t.TempDir()
	publish := func(name, text string) {
		t.Helper()
		if err := os.Mkdir(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
		writeFile(t, filepath.Join(dir, name, "key"), text)
		next := filepath.Join(dir, "..data_tmp")
		if err := os.Symlink(name, next); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(next, filepath.Join(dir, "..data")); err != nil {
			t.Fatal(err)
		}
	}
	publish("..1", "one")
	path := filepath.Join(dir, "key")
	if err := os.Symlink(filepath.Join("..data", "key"), path); err != nil {
		t.Fatal(err)
	}
	seen := startWatch(t, path)
	publish("..2", "two")
	awaitContent(t, seen, "two")
	publish("..3", "three")
	awaitContent(t, seen, "three")
}

func TestSymlinkLoopDoesNotHang(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "a")
	if err := os.Symlink("a", path); err != nil {
		t.Fatal(err)
	}
	seen := startWatch(t, path)
	awaitContent(t, seen, "")
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	writeFile(t, path, "straight")
	awaitContent(t, seen, "straight")
}

// A new file that matches a pattern is detected.
func TestPatternsAreWatched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second)
		defer cancel()
		go func() {
			time.Sleep(15 * time.Second)
			writeFile(t, filepath.Join(dir, "a.json"), "[]")
			writeFile(t, filepath.Join(dir, "b.txt"), "")
		}()
		var seen []int
		conf := Config{Patterns: []string{filepath.Join(dir, "*.json")}, Every: 10 * time.Second, Poll: true, Log: slog.New(slog.DiscardHandler)}
		Watch(ctx, conf, func() { seen = append(seen, len(conf.listFiles())) })
		if !slices.Equal(seen, []int{0, 1, 1, 1}) {
			t.Errorf("saw %v files", seen)
		}
	})
}
