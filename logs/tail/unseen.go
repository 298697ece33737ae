package tail

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// This file finds unseen files: those that were created and rotated while divvy was stopped or suspended. No
// position identifies their content, so their names and times must show that they belong to the log.

// rotationSuffix matches what rotations add to a name: an index, a date, a Unix time or "old". Other numbers,
// such as a port or an address, usually name the log of another process.
var rotationSuffix = regexp.MustCompile(`^(\.\d{1,3}|[-._](20\d\d-?[01]\d-?[0-3]\d.*|\d{10}|old))$`)

// isRotationOf reports whether path has a name that is typical of a rotated file of the log at from.
func isRotationOf(from, path string) bool {
	base, name := filepath.Base(from), filepath.Base(trimCompression(path))
	ext := filepath.Ext(base)

	suffix, isAppended := strings.CutPrefix(name, base)
	if !isAppended {
		suffix = strings.TrimSuffix(strings.TrimPrefix(name, strings.TrimSuffix(base, ext)), ext)
	}
	return name == base || rotationSuffix.MatchString(suffix)
}

// FindRotatedLog returns the path of the log if path has the name of an uncompressed rotated file.
func FindRotatedLog(path string) (log string, ok bool) {
	log = trimRotation(path)
	return log, log != path && trimCompression(path) == path && isRotationOf(log, path)
}

// A rotatedFile describes a file that may have been a part of a log.
type rotatedFile struct {
	path         string
	began        int64 // Unix ns; the time of its last change if that of its creation is unknown
	isCompressed bool
	isKnown      bool // it has the content of a position, or of the current file
}

// findIndex returns the number that ends the name of f, or -1.
func (f rotatedFile) findIndex() int {
	return parseIndex(trimCompression(f.path), trimRotation(f.path))
}

// compareAge orders the older of two files first. Compression may change the times of a file, but reaches the
// older files first. Within one step of the clock, a higher index is older.
func compareAge(a, b rotatedFile) int {
	return cmp.Or(
		compareBool(b.isCompressed, a.isCompressed),
		cmp.Compare(a.began, b.began),
		cmp.Compare(b.findIndex(), a.findIndex()),
	)
}

// chooseUnseen returns the paths of the files that began after since and after all known files, oldest first.
// A directory other than dir must have a known file.
func chooseUnseen(files []rotatedFile, dir string, since int64) (paths []string) {
	dirs := map[string]bool{dir: true}
	var known rotatedFile // the latest one
	for _, f := range slices.SortedFunc(slices.Values(files), compareAge) {
		switch {
		case f.isKnown:
			known = f
			dirs[filepath.Dir(f.path)] = true
			paths = nil
		case f.began < known.began && f.findIndex() > known.findIndex(): // older, although it is not compressed
		case f.began >= since && dirs[filepath.Dir(f.path)]:
			paths = append(paths, f.path)
		}
	}
	return paths
}

// findUnseen returns the unseen files of a log that has been rotated after since, oldest first. current is
// its open file, or nil.
func (s *rotationSearch) findUnseen(l *log, current *file, since int64, now time.Time) []string {
	name := s.targets.resolvePath(l)
	if trimRotation(name) != name {
		return nil
	}

	paths := s.listRecent(l, since, now)
	var inodes []inode
	for _, path := range paths {
		info, _ := statPath(path)
		inodes = append(inodes, info.id)
	}

	var files []rotatedFile
	for _, path := range paths {
		s.opener.inspectFile(path, now, func(f *file) bool {
			// The copy for a rotation exists before its original is truncated.
			isCopy := current != nil && isPrefix(f, current)
			isKnown := isCopy || s.hasPosition(l, f, inodes)

			described := rotatedFile{path, cmp.Or(f.birthTime, f.modified), f.compressed != nil, isKnown}
			if described.isCompressed {
				described.began = f.modified
			}

			isReadable := described.isCompressed || trimCompression(path) == path
			if isReadable && f.size > 0 {
				files = append(files, described)
			}
			return true
		})
	}
	return chooseUnseen(files, filepath.Dir(name), since)
}

// listRecent returns the rotated files of a log that have changed after since, and the last one before them,
// which is usually known. The older ones are many, and need not be opened.
func (s *rotationSearch) listRecent(l *log, since int64, now time.Time) []string {
	name := s.targets.resolvePath(l)
	paths := s.dirs.listRelatives(name, now)
	if s.store.wasRead(l.path) {
		paths = s.dirs.searchDirectory(filepath.Dir(name), now).rotated[filepath.Base(name)]
	}

	modified := map[string]int64{}
	var list []string
	for _, path := range paths {
		isBeingCompressed := trimCompression(path) != path && slices.Contains(paths, trimCompression(path))
		if isBeingCompressed || !isRotationOf(name, path) || l.excludes(path) {
			continue
		}
		if info, err := statPath(path); err == nil {
			modified[path] = info.modified
			list = append(list, path)
		}
	}

	slices.SortStableFunc(list, func(a, b string) int { return cmp.Compare(modified[a], modified[b]) })
	first := slices.IndexFunc(list, func(path string) bool { return modified[path] >= since })
	if first < 0 {
		return nil
	}
	return list[max(0, first-1):]
}

// hasPosition reports whether f, a rotated file of l, has the content of a position. The first bytes, which
// may be the header of every file, count only if the file of that position is not among inodes.
func (s *rotationSearch) hasPosition(l *log, f *file, inodes []inode) bool {
	list := s.store.listRelatives(l.path)
	if !s.targets.isSecondName(l) {
		list = slices.Concat(list, s.store.listRelatives(f.path), s.store.byID[f.id])
	}

	return slices.ContainsFunc(list, func(p *position) bool {
		if f.isFileOf(p) {
			return true
		}
		isElsewhere := p.id != f.id && slices.Contains(inodes, p.id) && p.headSize < headBytes
		return !isElsewhere && p.headSize > 0 && p.matchesHead(f.src)
	})
}
