// Package match finds files by patterns.
//
//	targets with a pattern in __path__ ─► Expand ─► a target for each file
//	                                        ▲
//	                  periodically, and when inotify reports a new name
//
// Patterns use the syntax of github.com/bmatcuk/doublestar, as in Alloy: ** matches any number of
// directories, and {a,b} either alternative. Links are followed, and directories are omitted.
//
// Invariant: targets are ordered by pattern, and then by path.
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
	"strings"
	"sync"
	"time"

	"github.com/bmatcuk/doublestar/v4"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs/notice"
	"github.com/divvy-collector/divvy/telemetry"
)

// The target labels that select files.
const (
	Path    = "__path__"         // the pattern, and then the path of a file
	Exclude = "__path_exclude__" // a pattern of paths that are left out
)

// Config selects the files to find.
type Config struct {
	Targets   []telemetry.Target
	Every     time.Duration // scan interval in the absence of notifications; greater than 0
	OlderThan time.Duration // files that have not changed for so long are left out; 0: none
}

// Validate returns the errors of all invalid patterns, joined.
func (c Config) Validate() error {
	var errs []error
	for _, t := range c.Targets {
		for _, name := range []string{Path, Exclude} {
			if p := t.Get(name); !doublestar.ValidatePathPattern(p) {
				errs = append(errs, fmt.Errorf("%s %q is not a valid pattern: a bracket or a brace is not closed", name, p))
			}
		}
	}
	return errors.Join(errs...)
}

// Found is the result of one scan.
type Found struct {
	Targets []telemetry.Target // one for each file
	Dirs    []string           // scanned directories
	Denied  []string           // directories without read permission, whose files are missed
}

// Expand returns the files that match c.
func Expand(c Config, now time.Time) Found {
	found, _ := searchFiles(c, now)
	return found
}

// searchFiles is like Expand, and also returns the file system state on which the result depends,
// apart from the age of files.
func searchFiles(c Config, now time.Time) (Found, snapshot) {
	var out Found
	search := &searchLog{dirs: map[string]bool{}, denied: map[string]bool{}}
	for _, t := range c.Targets {
		pattern := t.Get(Path)
		if pattern == "" {
			continue
		}

		exclude := t.Get(Exclude)
		b := labels.NewBuilder(t)
		for _, path := range search.findFiles(pattern) {
			isExcluded := exclude != "" && doublestar.PathMatchUnvalidated(exclude, path)
			if isExcluded || c.isOld(path, now) {
				continue
			}
			out.Targets = append(out.Targets, b.Set(Path, path).Labels())
		}
	}

	out.Dirs = slices.Sorted(maps.Keys(search.dirs))
	out.Denied = slices.Sorted(maps.Keys(search.denied))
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

// A searchLog records the directories that a search has read or was denied.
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
	recording := recordingFS{FS: f, base: base, search: l, isRecursive: strings.Contains(pattern, "**")}
	names, _ := doublestar.Glob(recording, pattern, doublestar.WithFilesOnly()) // an unreadable directory has no matches
	return names
}

// A recordingFS records each access in a searchLog.
type recordingFS struct {
	fs.FS
	base        string
	search      *searchLog
	isRecursive bool // the pattern would follow a loop of links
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

	if s.isRecursive {
		entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return isLinkToAncestor(dir, e) })
	}
	return entries, err
}

// isLinkToAncestor reports whether an entry of dir is a link to dir or to a directory above it.
func isLinkToAncestor(dir string, e fs.DirEntry) bool {
	if e.Type()&fs.ModeSymlink == 0 {
		return false
	}
	target, err := os.Stat(filepath.Join(dir, e.Name()))
	if err != nil || !target.IsDir() {
		return false
	}

	for ; ; dir = filepath.Dir(dir) {
		if ancestor, err := os.Stat(dir); err == nil && os.SameFile(ancestor, target) {
			return true
		}
		if dir == filepath.Dir(dir) {
			return false
		}
	}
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

// A Finder scans for files repeatedly.
type Finder struct {
	publish func([]telemetry.Target)
	log     *slog.Logger

	mu      sync.Mutex
	config  Config
	watcher *notice.Watcher // nil outside Run
	last    Found
}

// NewFinder returns a Finder that calls publish with each changed list, and logs unreadable
// directories.
func NewFinder(log *slog.Logger, c Config, publish func([]telemetry.Target)) *Finder {
	return &Finder{publish: publish, log: log, config: c}
}

// Update replaces the configuration.
func (f *Finder) Update(c Config) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.config = c
	if f.watcher != nil {
		f.watcher.Wake()
	}
}

// Found returns the result of the last scan.
func (f *Finder) Found() Found {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.last
}

// storeResult stores the result of a scan, and warns when the unreadable directories change.
func (f *Finder) storeResult(found Found) {
	f.mu.Lock()
	before := f.last.Denied
	f.last = found
	f.mu.Unlock()

	if len(found.Denied) > 0 && !slices.Equal(found.Denied, before) {
		f.log.Warn("no permission to read directories; files in them are missed", "folders", found.Denied)
	}
}

// The delay after a scan is delayFactor times its cost, and at least minDelay. That limits the
// work when files are created and deleted all the time.
const (
	minDelay    = 100 * time.Millisecond
	delayFactor = 50
)

// A scanPacer holds the durations of the latest scans. Their minimum is the cost of a scan, because
// the others may have waited for a processor.
type scanPacer struct{ recent []time.Duration }

// chooseDelay returns the delay after a scan. It never exceeds the period.
func (p *scanPacer) chooseDelay(took, period time.Duration) time.Duration {
	const remembered = 8
	p.recent = append(p.recent[max(0, len(p.recent)+1-remembered):], took)

	return max(minDelay, min(delayFactor*slices.Min(p.recent), period-took))
}

// Run finds files until ctx is done.
func (f *Finder) Run(ctx context.Context) {
	watcher, _ := notice.Open() // without notifications, periodic scans remain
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
	var pacer scanPacer

	for first := true; ctx.Err() == nil; first = false {
		f.mu.Lock()
		c := f.config
		f.mu.Unlock()

		began := time.Now()
		dependsOnAge := max(c.OlderThan, searched.OlderThan) > 0 // the snapshot does not cover the age of files
		if dependsOnAge || !slices.EqualFunc(c.Targets, searched.Targets, labels.Equal) || !observed.isCurrent() {
			found, observed = searchFiles(c, began)
		}
		if watched.setDirs(found.Dirs) {
			found, observed = searchFiles(c, began) // a file may have appeared before its directory was watched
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
		case <-time.After(pacer.chooseDelay(time.Since(began), c.Every)):
		}
		watched.waitForChange(began.Add(c.Every))
	}
}

// A watchSet holds the directories that are watched for new names.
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
		if id, err := w.watcher.Add(dir, false); err == nil { // otherwise only periodic scans cover it
			w.ids[dir] = id
			isNew = true
		}
	}
	return isNew
}

// waitForChange waits until a name appears or disappears, or until the deadline.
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
