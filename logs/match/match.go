// Package match finds files by patterns.
//
//	targets with a pattern in __path__ ─► Expand ─► a target for each file
//	                                        ▲
//	                  every so often, and when inotify says that a name has appeared
//
// Patterns are those of github.com/bmatcuk/doublestar, which Alloy takes: ** is any number
// of directories, {a,b} one or the other. Links are followed, and directories left out.
//
// Invariant: targets come in the order of their patterns, and of one in that of their paths.
package match

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/bmatcuk/doublestar/v4"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs/notice"
	"github.com/divvy-collector/divvy/telemetry"
)

// Labels of a target that say what to find.
const (
	Path    = "__path__"         // the pattern, and then the path of a file
	Exclude = "__path_exclude__" // a pattern of paths that are left out
)

// Config says what to find.
type Config struct {
	Targets   []telemetry.Target
	Every     time.Duration // look this often in any case; greater than 0
	OlderThan time.Duration // files that have not changed for so long are left out; 0: none
}

// Validate reports patterns that mean nothing, joined.
func (c Config) Validate() error {
	var errs []error
	for _, t := range c.Targets {
		for _, name := range []string{Path, Exclude} {
			if p := t.Get(name); !doublestar.ValidatePathPattern(p) {
				errs = append(errs, fmt.Errorf("%s %q is no pattern: a bracket or a brace is not closed", name, p))
			}
		}
	}
	return errors.Join(errs...)
}

// Found is what there was at one look.
type Found struct {
	Targets []telemetry.Target // one for each file
	Dirs    []string           // that were looked into
	Denied  []string           // directories that may not be read: files in them are missed
}

// Expand looks for files.
func Expand(c Config, now time.Time) Found {
	found, _ := searchFiles(c, now)
	return found
}

// searchFiles is Expand, and also returns what the result depends on, apart from the age of files.
func searchFiles(c Config, now time.Time) (Found, snapshot) {
	var out Found
	search := &searchLog{dirs: map[string]bool{}, denied: map[string]bool{}}
	for _, t := range c.Targets {
		pattern, exclude := t.Get(Path), t.Get(Exclude)
		if pattern == "" {
			continue
		}
		b := labels.NewBuilder(t)
		for _, path := range search.findFiles(pattern) {
			if exclude != "" && doublestar.PathMatchUnvalidated(exclude, path) || c.isOld(path, now) {
				continue
			}
			out.Targets = append(out.Targets, b.Set(Path, path).Labels())
		}
	}
	out.Dirs, out.Denied = slices.Sorted(maps.Keys(search.dirs)), slices.Sorted(maps.Keys(search.denied))
	return out, search.snapshot
}

// isOld reports whether a file has not changed for too long.
func (c Config) isOld(path string, now time.Time) bool {
	if c.OlderThan <= 0 {
		return false
	}
	info, err := os.Stat(path)
	return err == nil && info.ModTime().Before(now.Add(-c.OlderThan))
}

// A searchLog notes which directories were read, and which may not be.
type searchLog struct {
	dirs, denied map[string]bool
	snapshot     snapshot
}

// findFiles returns the absolute paths of the files that match.
func (l *searchLog) findFiles(pattern string) []string {
	if abs, err := filepath.Abs(pattern); err == nil {
		pattern = abs
	}
	base, rest := doublestar.SplitPattern(filepath.ToSlash(pattern))
	l.dirs[base] = true
	names := l.glob(os.DirFS(base), base, rest)
	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = filepath.Join(base, name)
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// glob returns the files in f, the tree below base, that match.
func (l *searchLog) glob(f fs.FS, base, pattern string) []string {
	names, _ := doublestar.Glob(recordingFS{f, base, l}, pattern, doublestar.WithFilesOnly()) // what cannot be read has no files
	return names
}

// A recordingFS notes what happens to directories.
type recordingFS struct {
	fs.FS
	base   string
	search *searchLog
}

// ReadDir reads a directory.
func (s recordingFS) ReadDir(name string) ([]fs.DirEntry, error) {
	dir := filepath.Join(s.base, name)
	s.search.dirs[dir] = true
	digest := digestDirectory(dir) // first, so that a change in between is noticed later
	entries, err := fs.ReadDir(s.FS, name)
	if err != nil {
		digest = digestType(nil, err)
	}
	s.search.snapshot = append(s.search.snapshot, pathDigest{dir, true, digest})
	if errors.Is(err, fs.ErrPermission) {
		s.search.denied[dir] = true
	}
	return entries, err
}

// Stat follows links.
func (s recordingFS) Stat(name string) (fs.FileInfo, error) {
	info, err := fs.Stat(s.FS, name)
	path := filepath.Join(s.base, name)
	s.search.snapshot = append(s.search.snapshot, pathDigest{path, false, digestType(info, err)})
	if errors.Is(err, fs.ErrPermission) {
		s.search.denied[filepath.Dir(path)] = true
	}
	return info, err
}

// A Finder finds files again and again.
type Finder struct {
	publish func([]telemetry.Target)
	log     *slog.Logger

	mu      sync.Mutex
	config  Config
	watcher *notice.Watcher // nil: Run does not run
	last    Found
}

// NewFinder returns a Finder that hands each list to publish, if it is another one than
// before, and tells log of directories that may not be read.
func NewFinder(log *slog.Logger, c Config, publish func([]telemetry.Target)) *Finder {
	return &Finder{publish: publish, log: log, config: c}
}

// Update replaces what to find.
func (f *Finder) Update(c Config) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.config = c
	if f.watcher != nil {
		f.watcher.Wake()
	}
}

// Found returns what there was at the last look.
func (f *Finder) Found() Found {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last
}

// storeResult notes what there is, and warns of directories that may not be read, once.
func (f *Finder) storeResult(found Found) {
	f.mu.Lock()
	before := f.last.Denied
	f.last = found
	f.mu.Unlock()
	if len(found.Denied) > 0 && !slices.Equal(found.Denied, before) {
		f.log.Warn("folders may not be read; files in them are missed", "folders", found.Denied)
	}
}

// What finding may cost: it rests for at least minDelay, and for so many times as long as
// it took, because names may come and go all the time.
const (
	minDelay    = 100 * time.Millisecond
	delayFactor = 50
)

// Run finds files until ctx is done.
func (f *Finder) Run(ctx context.Context) {
	watcher, _ := notice.Open() // without them it looks every so often
	defer watcher.Close()
	f.mu.Lock()
	f.watcher = watcher
	f.mu.Unlock()
	defer func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.watcher = nil
	}()
	defer context.AfterFunc(ctx, watcher.Wake)()
	watched := watchSet{watcher: watcher, ids: map[string]notice.Dir{}}
	var last []telemetry.Target
	var searched Config
	var found Found
	var observed snapshot
	for first := true; ctx.Err() == nil; first = false {
		f.mu.Lock()
		c := f.config
		f.mu.Unlock()
		began := time.Now()
		if max(c.OlderThan, searched.OlderThan) > 0 || !slices.EqualFunc(c.Targets, searched.Targets, labels.Equal) || !observed.isCurrent() {
			found, observed = searchFiles(c, began)
		}
		if watched.setDirs(found.Dirs) {
			found, observed = searchFiles(c, began) // something may have come before it was watched
		}
		searched = c
		f.storeResult(found)
		if first || !slices.EqualFunc(found.Targets, last, labels.Equal) {
			f.publish(found.Targets)
			last = found.Targets
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(max(minDelay, delayFactor*time.Since(began))):
		}
		watched.waitForChange(began.Add(c.Every))
	}
}

// watchSet are the directories in which names may appear.
type watchSet struct {
	watcher *notice.Watcher
	ids     map[string]notice.Dir
}

// setDirs watches these directories and no others. It reports whether there are new ones.
func (w *watchSet) setDirs(dirs []string) (isNew bool) {
	for dir, id := range w.ids {
		if _, ok := slices.BinarySearch(dirs, dir); !ok {
			w.watcher.Remove(id)
			delete(w.ids, dir)
		}
	}
	for _, dir := range dirs {
		if _, ok := w.ids[dir]; ok {
			continue
		}
		if id, err := w.watcher.Add(dir, false); err == nil { // else it is looked at every so often
			w.ids[dir] = id
			isNew = true
		}
	}
	return isNew
}

// waitForChange waits until a name has appeared or gone, or until a time.
func (w *watchSet) waitForChange(until time.Time) {
	w.watcher.Wait(until, func(e notice.Event) {
		if e.Kind != notice.Gone {
			return
		}
		for dir, id := range w.ids {
			if id == e.Dir {
				delete(w.ids, dir)
			}
		}
	})
}
