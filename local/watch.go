// Package local notices changes of files on this machine.
//
// Notifications of the file system are a hint that makes it fast; looking at
// the file again and again is what makes it certain: they are lost on network
// file systems, on directories that do not exist yet and when the kernel's
// limits are reached. So Watch does both, and whoever is called compares.
//
// Directories are watched, not files, because editors and Kubernetes replace a
// file instead of writing to it:
//
//	key -> ..data/key      ..data -> ..2026_05_01   (swapped by rename)
//
// Invariant: look is called by one goroutine, and not after Watch has returned.
package local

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

// Config says what to watch.
type Config struct {
	Path  string        // file; it need not exist
	Every time.Duration // look this often in any case; greater than 0
	Poll  bool          // take no notifications
	Log   *slog.Logger

	// Patterns are of further files, as in package filepath. A directory is
	// never one.
	Patterns []string

	// Fault is told when notifications cannot be had. It may be nil.
	Fault func(err error)
}

// listFiles returns the files that there are, and perhaps Path, which need not be.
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
	// debounceDelay is the rest after a change before the file is looked at, so
	// that what is written in pieces is read once, and whole. While it goes
	// on changing there are more rests, but no more than maxDebounces.
	debounceDelay = 50 * time.Millisecond
	maxDebounces  = 20

	// maxLinks bounds a chain of symbolic links, as the kernel does.
	maxLinks = 40
)

// Watch calls look whenever the file may have changed, until ctx is done.
func Watch(ctx context.Context, cfg Config, check func()) {
	tick := time.NewTicker(cfg.Every)
	defer tick.Stop()
	events, errs := make(<-chan fsnotify.Event), make(<-chan error)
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
			events, errs = w.Events, w.Errors
		}
	}
	last := fingerprintFiles(cfg.listFiles())
	var debounce <-chan time.Time
	for debounces := 0; ; {
		select {
		case <-ctx.Done():
			return
		case <-events:
			if debounce == nil {
				debounce = time.After(debounceDelay)
			}
			continue
		case <-tick.C:
		case <-errs: // an overflow: something was missed
		case <-debounce:
			debounce = nil
		}
		if now := fingerprintFiles(cfg.listFiles()); now != last && debounces < maxDebounces {
			last, debounce = now, time.After(debounceDelay)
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

// fingerprintFiles returns a text that is another one while any of the files is being
// written, and when there are others.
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

// updateWatches watches the directories of the files and of everything that they link
// to, and no others. What cannot be watched is tried again at the next call.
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
	// A directory that was replaced keeps its name, so each is added again:
	// for one that is watched already that changes nothing.
	for dir := range want {
		if err := d.watcher.Add(dir); err == nil {
			d.watched[dir] = true
		}
	}
}

// addLinks adds the directory of path and of everything that it links to.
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
