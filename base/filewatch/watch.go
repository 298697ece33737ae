// Package filewatch detects changes to local files: those that a caller names, and those in the
// arguments of a component.
//
// File system notifications are fast but unreliable: they are lost on network file systems, for
// directories that do not exist yet, and when kernel limits are reached. Watch therefore also
// polls, and its callback must check whether the content has changed.
//
// Directories are watched, not files, because editors and Kubernetes replace a
// file instead of writing to it:
//
//	key -> ..data/key      ..data -> ..2026_05_01   (swapped by rename)
//
// Invariant: the callback is called by one goroutine, and not after Watch has returned.
package filewatch

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/fsnotify/fsnotify"
)

// Config selects the files to watch.
type Config struct {
	Path  string        // file; it need not exist
	Every time.Duration // poll interval, also with notifications; must be positive
	Poll  bool          // disables notifications
	Log   *slog.Logger

	// Patterns are filepath.Glob patterns for further files. The directory part must not contain
	// wildcards.
	Patterns []string

	// Fault is called if notifications are unavailable. It may be nil.
	Fault func(err error)
}

// listFiles returns Path, if set, whether or not it exists, and the files that match Patterns.
func (c *Config) listFiles() (list []string) {
	if c.Path != "" {
		list = append(list, c.Path)
	}
	for _, p := range c.Patterns {
		found, _ := filepath.Glob(p) // a bad pattern matches nothing
		list = append(list, found...)
	}
	return list
}

const (
	// debounceDelay is the wait between a change and the callback, so that a file written in pieces
	// is read once, when it is complete. The wait is repeated while the file keeps changing, up to
	// maxDebounces times.
	debounceDelay = 50 * time.Millisecond
	maxDebounces  = 20

	// maxLinks bounds a chain of symbolic links, as the kernel does.
	maxLinks = 40
)

// Watch calls check whenever a file may have changed, until ctx is done.
func Watch(ctx context.Context, cfg Config, check func()) {
	tick := time.NewTicker(cfg.Every)
	defer tick.Stop()

	events := make(<-chan fsnotify.Event)
	errs := make(<-chan error)
	var dirs *watchedDirs
	if !cfg.Poll {
		w, err := fsnotify.NewWatcher()
		if err != nil {
			cfg.Log.Warn("cannot watch files for changes; polling them instead",
				"path", strings.TrimSpace(cfg.Path+" "+strings.Join(cfg.Patterns, " ")), "every", cfg.Every, "err", err)
			if cfg.Fault != nil {
				cfg.Fault(err)
			}
		} else {
			defer w.Close()
			dirs = &watchedDirs{watcher: w, watched: map[string]bool{}}
			dirs.updateWatches(&cfg)
			events = w.Events
			errs = w.Errors
		}
	}

	last := fingerprintFiles(cfg.listFiles())
	debounces := 0

	// A change between the caller's first read and the start of the watch has caused no event.
	var debounce <-chan time.Time
	if dirs != nil {
		debounce = time.After(debounceDelay)
	}

	for {
		select {
		case <-ctx.Done():
			return
		case <-events:
			if debounce == nil {
				debounce = time.After(debounceDelay)
			}
			continue
		case <-tick.C:
		case <-errs: // overflow: events were lost
		case <-debounce:
			debounce = nil
		}

		if now := fingerprintFiles(cfg.listFiles()); now != last && debounces < maxDebounces {
			last = now
			debounce = time.After(debounceDelay)
			debounces++
			continue
		}

		debounces = 0
		if dirs != nil {
			dirs.updateWatches(&cfg)
		}
		check()
	}
}

// fingerprintFiles returns a string that changes when a file is written, added or removed.
func fingerprintFiles(files []string) string {
	var b []byte
	for _, path := range files {
		if info, err := os.Stat(path); err == nil {
			b = fmt.Appendf(b, "%q %d %d\n", path, info.Size(), info.ModTime().UnixNano())
		}
	}
	return string(b)
}

// watchedDirs are the directories whose changes may change a file.
type watchedDirs struct {
	watcher *fsnotify.Watcher
	watched map[string]bool
}

// updateWatches watches exactly the directories of the files and of their link targets. A directory
// that cannot be watched is retried at the next call.
func (d *watchedDirs) updateWatches(c *Config) {
	want := map[string]bool{}
	for _, p := range c.Patterns {
		want[filepath.Dir(p)] = true
	}
	for _, path := range c.listFiles() {
		addLinks(want, path)
	}

	for dir := range d.watched {
		if !want[dir] {
			_ = d.watcher.Remove(dir) // it may be gone
			delete(d.watched, dir)
		}
	}

	// A replaced directory keeps its name, so add every directory again. This is a no-op for one
	// that is already watched.
	for dir := range want {
		if err := d.watcher.Add(dir); err == nil {
			d.watched[dir] = true
		}
	}
}

// addLinks adds the directories of path and of each target in its chain of symbolic links.
func addLinks(dirs map[string]bool, path string) {
	for range maxLinks {
		dirs[filepath.Dir(path)] = true
		next, err := os.Readlink(path)
		if err != nil {
			return
		}

		if !filepath.IsAbs(next) {
			next = filepath.Join(filepath.Dir(path), next)
		}
		path = next
	}
}
