// Package filematch finds files by patterns, and notices changes in their directories.
//
//	targets with a pattern in __path__ ─► Expand ─► a target for each file
//	                                        ▲
//	                  periodically, and when inotify reports a new name
//
// Patterns use the syntax of github.com/bmatcuk/doublestar, as in Alloy: ** matches any number of
// directories, and {a,b} either alternative. Links are followed, and directories are omitted.
//
// Invariant: targets are ordered by pattern, and then by path.
package filematch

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

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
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
	Dir       string        // in which a Finder notes when it has last run, for OlderThan; "": none

	// HasUnread reports whether a reader has begun a file and not finished it. OlderThan keeps such a file. It may be nil.
	HasUnread func(path string, size int64) bool

	// CallerReportsDenial leaves it to the caller to report denied directories if no file is found.
	CallerReportsDenial bool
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

	// Unreadable has the reason for each path that cannot be searched and is not excluded.
	Unreadable map[string]string

	Unmatched []status.Source // the patterns that match no file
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
		search.pattern = pattern
		search.exclude = exclude

		paths := search.findFiles(pattern)
		if len(paths) == 0 {
			out.Unmatched = append(out.Unmatched, describeUnmatched(t))
			search.recordBrokenLink()
		}

		b := labels.NewBuilder(t)
		for _, path := range paths {
			isExcluded := exclude != "" && doublestar.PathMatchUnvalidated(exclude, path)
			if isExcluded || c.isOld(path, now) {
				continue
			}
			out.Targets = append(out.Targets, b.Set(Path, path).Labels())
		}
	}

	out.Dirs = slices.Sorted(maps.Keys(search.dirs))
	out.Denied = slices.Sorted(maps.Keys(search.denied))
	out.Unreadable = search.unreadable
	return out, search.snapshot
}

// isOld reports whether a file has not changed for too long, and no reader needs it.
func (c Config) isOld(path string, now time.Time) bool {
	if c.OlderThan <= 0 {
		return false
	}

	info, err := os.Stat(path)
	if err != nil || !info.ModTime().Before(now.Add(-c.OlderThan)) {
		return false
	}
	return c.HasUnread == nil || !c.HasUnread(path, info.Size())
}

// A searchLog records the directories that a search has read or was denied.
type searchLog struct {
	dirs, denied map[string]bool
	snapshot     snapshot
	listings     map[string]listing // by directory, which the patterns of all pods have in common
	unreadable   map[string]string  // see Found

	pattern, exclude string // of the current target
}

// A listing is the result of reading a directory.
type listing struct {
	entries []fs.DirEntry
	err     error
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

// ReadDir returns the entries of a directory, which it reads once in a search.
func (s recordingFS) ReadDir(name string) ([]fs.DirEntry, error) {
	if s.search.listings == nil {
		s.search.listings = map[string]listing{}
	}

	dir := filepath.Join(s.base, name)
	l, isKnown := s.search.listings[dir]
	if !isKnown {
		l = s.readListing(name, dir)
		s.search.listings[dir] = l
	}
	s.search.recordError(dir, l.err)

	if !s.isRecursive {
		return l.entries, l.err
	}
	isLoop := func(e fs.DirEntry) bool { return isLinkToAncestor(dir, e) }
	return slices.DeleteFunc(slices.Clone(l.entries), isLoop), l.err
}

// readListing reads the directory name, whose absolute path is dir.
func (s recordingFS) readListing(name, dir string) listing {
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
	return listing{entries, err}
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
	s.search.recordError(path, err)
	return info, err
}

// A Finder scans for files repeatedly.
type Finder struct {
	publish func([]telemetry.Target)
	log     *slog.Logger
	search  searchFunc // tests replace it

	mu      sync.Mutex
	config  Config
	watcher *Watcher // nil outside Run
	last    Found
}

// NewFinder returns a Finder that calls publish with each changed list, and logs unreadable
// directories.
func NewFinder(log *slog.Logger, c Config, publish func([]telemetry.Target)) *Finder {
	return &Finder{publish: publish, log: log, search: searchFiles, config: c}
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

// Run finds files until ctx is done. If ctx is that of a component, unreadable paths appear in its status.
func (f *Finder) Run(ctx context.Context) {
	watcher, _ := NewWatcher() // without notifications, periodic scans remain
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

	watched := watchSet{watcher: watcher, ids: map[string]WatchedDir{}}
	var last []telemetry.Target
	files := scanner{search: f.search}
	var age ageClock
	conditions := accounting.FromContext(ctx).Conditions()

	for first := true; ctx.Err() == nil; first = false {
		f.mu.Lock()
		c := f.config
		f.mu.Unlock()

		began := time.Now()
		at := age.advance(c, began, f.log)
		cost := measureCPUTime(func() { files.scan(c, at) })

		// A name that appeared before its directory was watched causes no notification, so a
		// further scan follows.
		if watched.setDirs(files.found.Dirs) {
			watcher.Wake()
		}

		conditions.Replace(condition.InputUnreadable, c.listLastingFaults(f.Found(), files.found))
		f.storeResult(files.found)
		if first || !slices.EqualFunc(files.found.Targets, last, labels.Equal) {
			last = files.found.Targets
			f.publish(last)
		}

		next := began.Add(c.Every)
		select {
		case <-ctx.Done():
			return
		case <-time.After(chooseDelay(cost, time.Until(next))):
		}
		watched.waitForChange(next)
	}
}

// A searchFunc has the signature of searchFiles.
type searchFunc func(Config, time.Time) (Found, snapshot)

// A scanner repeats a search if its result may have changed.
type scanner struct {
	search   searchFunc
	searched Config
	found    Found
	observed snapshot
}

// scan brings found up to date.
func (s *scanner) scan(c Config, now time.Time) {
	dependsOnAge := max(c.OlderThan, s.searched.OlderThan) > 0 // the snapshot does not cover the age of files
	hasSameTargets := slices.EqualFunc(c.Targets, s.searched.Targets, labels.Equal)
	if dependsOnAge || !hasSameTargets || !s.observed.isCurrent() {
		s.found, s.observed = s.search(c, now)
	}
	s.searched = c
}

// A watchSet holds the directories that are watched for new names.
type watchSet struct {
	watcher *Watcher
	ids     map[string]WatchedDir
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
	w.watcher.Wait(until, func(e Event) {
		if e.Kind != Gone {
			return
		}
		for dir, id := range w.ids {
			if id == e.Dir {
				delete(w.ids, dir)
			}
		}
	})
}
