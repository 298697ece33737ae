package filematch

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// eventTimeout limits each wait. A passing test never reaches it.
const eventTimeout = 20 * time.Second

func watchTempDir(t *testing.T) (*Watcher, string, WatchedDir) {
	t.Helper()
	w, err := NewWatcher()
	if errors.Is(err, errors.ErrUnsupported) {
		t.Skip("this system gives no notices")
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	dir := t.TempDir()
	id, err := w.Add(dir, true)
	if err != nil {
		t.Fatal(err)
	}
	return w, dir, id
}

func waitForEvent(t *testing.T, w *Watcher, dir WatchedDir, kind EventKind, name string) {
	t.Helper()
	for end, seen := time.Now().Add(eventTimeout), false; !seen; {
		if time.Now().After(end) {
			t.Fatalf("no event of kind %d about %q", kind, name)
		}
		w.Wait(end, func(e Event) { seen = seen || (e.Dir == dir && e.Kind == kind && string(e.Name) == name) })
	}
}

func TestChangesAreReportedAtOnce(t *testing.T) {
	w, dir, id := watchTempDir(t)
	name := filepath.Join(dir, "a.log")
	if err := os.WriteFile(name, []byte("x"), 0o600); err != nil {
		t.Fatal(err)
	}
	waitForEvent(t, w, id, Written, "a.log")
	if err := os.Rename(name, name+".1"); err != nil {
		t.Fatal(err)
	}
	waitForEvent(t, w, id, Named, "a.log.1")
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	waitForEvent(t, w, id, Gone, "")
}

// A Wake before Wait makes the next Wait return.
func TestWakeIsNotLost(t *testing.T) {
	w, _, _ := watchTempDir(t)
	fallback := &Watcher{wake: make(chan struct{}, 1)} // as on a system without notifications
	for _, w := range []*Watcher{w, fallback} {
		for range 100 {
			w.Wake()
			w.Wait(time.Now().Add(eventTimeout), func(Event) { t.Error("an event, but nothing has changed") })
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			w.Wait(time.Now().Add(eventTimeout), func(Event) {})
		}()
		w.Wake()
		select {
		case <-done:
		case <-time.After(eventTimeout / 2):
			t.Fatal("Wait did not return after Wake")
		}
	}
}
