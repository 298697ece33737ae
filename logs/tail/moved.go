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

// findMovedFile resumes a position whose very file has got any other name while divvy was stopped,
// beside the log or in a subdirectory. It warns if the file seems to be in an unreadable archive.
func (t *Tailer) findMovedFile(l *log, p *position, now time.Time) {
	if p.id == (inode{}) || leadsTo(l.path, p.id) {
		return
	}
	resolved := t.resolvePath(l)
	dir := t.listing.searchDirectory(filepath.Dir(resolved), now)
	if path, ok := dir.byInode[p.id]; ok && t.targets.byPath[path] == nil && !l.excludes(path) {
		t.resumeRotated(p, path, (*file).isFileOf, now)
	}
	for _, path := range dir.archives[resolved] {
		if info, err := statPath(path); err == nil && t.findReader(p) == nil && info.modified > p.at && !l.excludes(path) {
			t.cfg.Log.Warn("a rotated log may have unread lines, but its compression is not supported; use gzip or delaycompress", "path", path, "log", l.path)
		}
	}
}

// A searchedDir describes the regular files of a directory and of its direct subdirectories.
type searchedDir struct {
	byInode  map[inode]string
	archives map[string][]string // files with an unsupported compression, by the path of their log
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
		if ext := filepath.Ext(path); slices.Contains([]string{".xz", ".zst", ".lz4", ".zip"}, ext) {
			base := trimRotation(strings.TrimSuffix(path, ext))
			d.archives[base] = append(d.archives[base], path)
		}
	}
	return subdirs
}
