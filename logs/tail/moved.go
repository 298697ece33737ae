package tail

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// maxSearchedFiles limits the search for moved files in one directory and its subdirectories.
const maxSearchedFiles = 20000

// findMovedFile resumes a position whose content has left the rotated names of its log, by a copy
// or while divvy was stopped. It searches beside the log, beside the destination of its link, and
// in their subdirectories. It warns if the content seems to be in an unreadable archive.
func (c *contentTracker) findMovedFile(l *log, p *position, now time.Time) {
	isRecent := func(path string) bool {
		info, err := statPath(path)
		return err == nil && info.modified >= p.at-int64(clockStep) && !l.excludes(path)
	}

	var archives []string
	for _, name := range slices.Compact([]string{c.targets.resolvePath(l), l.path}) {
		dir := c.search.dirs.searchDirectory(filepath.Dir(name), now)

		path := dir.findInode(p.id)
		hasMoved := path != "" && c.needsFile(p) && !resolvesTo(l.path, p.id)
		if hasMoved && !l.excludes(path) {
			// The target of another name continues the position itself, unless it is that of a link.
			if c.targets.byPath[path] == nil || canRotateTo(name, path) || c.targets.isSecondName(l) {
				c.resumeRotated(p, path, (*file).isFileOf, now)
			}
		}

		for _, path := range dir.rotated[filepath.Base(name)] {
			switch {
			case !isRecent(path):
			case trimUnsupportedCompression(path) != path:
				archives = append(archives, path)
			case filepath.Dir(path) == filepath.Dir(name): // findRotatedFiles has tried it
			case c.needsFile(p) && c.mayBeCopy(l, p, path, now):
				c.resumeRotated(p, path, (*file).isCopyOf, now)
			}
		}
	}

	if len(archives) > 0 && l.searched == 0 && c.needsFile(p) {
		c.logger.Warn("a rotated log may have unread lines, but its compression is not supported; "+
			"use gzip or delaycompress", "path", archives[0], "log", l.path)
		reportSuspectedLoss(c.faults, archives[0],
			"it may have unread lines, but its compression is not supported; use gzip or delaycompress")
	}
}

func trimUnsupportedCompression(path string) string {
	if ext := filepath.Ext(path); slices.Contains([]string{".xz", ".zst", ".lz4", ".zip"}, ext) {
		return strings.TrimSuffix(path, ext)
	}
	return path
}

// A searchedDir describes the regular files of a directory and of its direct subdirectories.
type searchedDir struct {
	paths   []string
	byInode map[inode]string    // nil until it is needed
	rotated map[string][]string // paths with a rotated name, by the name of their log
}

func (c *dirCache) searchDirectory(dir string, now time.Time) *searchedDir {
	c.expire(now)

	found, ok := c.searched[dir]
	if !ok {
		found = &searchedDir{rotated: map[string][]string{}}
		for _, subdir := range found.addFiles(dir) {
			found.addFiles(subdir)
		}
		c.searched[dir] = found
	}
	return found
}

// addFiles adds the files of dir, and returns its subdirectories.
func (d *searchedDir) addFiles(dir string) (subdirs []string) {
	if len(d.paths) >= maxSearchedFiles {
		return nil
	}

	entries, _ := os.ReadDir(dir) // a directory that cannot be listed has no candidates
	for _, e := range entries[:min(len(entries), maxSearchedFiles)] {
		path := filepath.Join(dir, e.Name())
		if e.IsDir() {
			subdirs = append(subdirs, path)
		} else if e.Type().IsRegular() {
			d.paths = append(d.paths, path)
		}

		if name := trimRotation(trimUnsupportedCompression(e.Name())); name != e.Name() {
			d.rotated[name] = append(d.rotated[name], path)
		}
	}
	return subdirs
}

// findInode returns the path of a file, or "".
func (d *searchedDir) findInode(id inode) string {
	if d.byInode == nil && id != (inode{}) {
		d.byInode = map[inode]string{}
		for _, path := range d.paths {
			if info, err := statPath(path); err == nil {
				d.byInode[info.id] = path
			}
		}
	}
	return d.byInode[id]
}

// listOriginals returns the positions whose content a rotation may have copied to f, the most
// likely last. A position of another directory must have the first bytes of f. A few bytes, such
// as a header, suffice only for the parent directory.
func (s *positionStore) listOriginals(f *file) (list []*position) {
	var head position
	if !s.isRotatedWithoutLog(f.path) || !head.extendHead(f.src, headBytes) {
		return s.listRelatives(f.path)
	}

	dir := filepath.Dir(f.path)
	for p := range s.byName[findLogName(f.path)] {
		hasOtherHead := p.headSize == head.headSize && p.head != head.head
		if p.headSize == 0 || p.headSize > head.headSize || hasOtherHead {
			continue
		}
		if f.modified < p.at-int64(copySlack) {
			continue
		}

		from := filepath.Dir(p.path)
		isHeadSufficient := p.headSize >= tailBytes || from == filepath.Dir(dir)
		if from != dir && isHeadSufficient && p.matchesHead(f.src) {
			list = append(list, p)
		}
	}

	slices.SortFunc(list, func(a, b *position) int { return cmp.Compare(a.key, b.key) })
	return append(list, s.listRelatives(f.path)...)
}

// isRotatedWithoutLog reports whether path has a rotated name, and no current log beside it.
func (s *positionStore) isRotatedWithoutLog(path string) bool {
	base := trimRotation(path)
	return base != path && s.findLatest(base) == nil
}

// verifyEmptyOriginals reads the first bytes of open files that were empty, and may have been
// copied to f since.
func (c *contentTracker) verifyEmptyOriginals(f *file, now time.Time) {
	if !c.store.isRotatedWithoutLog(f.path) {
		return
	}

	for _, p := range slices.Collect(maps.Keys(c.store.byName[findLogName(f.path)])) {
		if p.isEmpty() && canRotateTo(p.path, f.path) && c.files.findReader(p) != nil {
			c.verifyContent(c.files.findReader(p), now)
		}
	}
}
