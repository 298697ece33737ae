package tail

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// maxSearchedFiles limits the search for moved files in one directory and its subdirectories.
const maxSearchedFiles = 20000

// findMovedFile resumes a position whose content has left the rotated names of its log while divvy
// was stopped. It searches beside the log, beside the destination of its link, and in their
// subdirectories. It warns if the content seems to be in an unreadable archive.
func (t *Tailer) findMovedFile(l *log, p *position, now time.Time) {
	try := func(path string, matches func(*file, *position) bool) {
		if t.findReader(p) == nil && !p.final && t.targets.byPath[path] == nil && !l.excludes(path) {
			t.resumeRotated(p, path, matches, now)
		}
	}
	isRecent := func(path string) bool {
		info, err := statPath(path)
		return err == nil && info.modified >= p.at-int64(clockStep) && !l.excludes(path)
	}
	var archives []string
	for _, name := range slices.Compact([]string{t.resolvePath(l), l.path}) {
		dir := t.listing.searchDirectory(filepath.Dir(name), now)
		if path, ok := dir.byInode[p.id]; ok && !leadsTo(l.path, p.id) {
			try(path, (*file).isFileOf)
		}
		for _, path := range dir.rotated[filepath.Base(name)] {
			switch {
			case !isRecent(path):
			case trimUnsupportedCompression(path) != path:
				archives = append(archives, path)
			case filepath.Dir(path) != filepath.Dir(name): // findRotatedFiles has tried the others
				try(path, (*file).isCopyOf)
			}
		}
	}
	if len(archives) > 0 && t.findReader(p) == nil && !p.final {
		t.cfg.Log.Warn("a rotated log may have unread lines, but its compression is not supported; use gzip or delaycompress", "path", archives[0], "log", l.path)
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
	byInode map[inode]string
	rotated map[string][]string // paths with a rotated name, by the name of their log
}

func (c *listing) searchDirectory(dir string, now time.Time) searchedDir {
	c.expire(now)
	found, ok := c.searched[dir]
	if !ok {
		found = searchedDir{map[inode]string{}, map[string][]string{}}
		for _, subdir := range found.addFiles(dir) {
			found.addFiles(subdir)
		}
		c.searched[dir] = found
	}
	return found
}

// addFiles adds the files of dir, and returns its subdirectories.
func (d searchedDir) addFiles(dir string) (subdirs []string) {
	if len(d.byInode) >= maxSearchedFiles {
		return nil
	}
	entries, _ := os.ReadDir(dir) // a directory that cannot be listed has no candidates
	for _, e := range entries[:min(len(entries), maxSearchedFiles)] {
		path := filepath.Join(dir, e.Name())
		if e.IsDir() {
			subdirs = append(subdirs, path)
		} else if info, err := statPath(path); err == nil && e.Type().IsRegular() {
			d.byInode[info.id] = path
		}
		if name := trimRotation(trimUnsupportedCompression(e.Name())); name != e.Name() {
			d.rotated[name] = append(d.rotated[name], path)
		}
	}
	return subdirs
}
