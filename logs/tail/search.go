package tail

import (
	"slices"
	"strings"
	"time"
)

// A rotationSearch examines the rotated files of logs on disk. It changes neither positions nor
// open files.
type rotationSearch struct {
	opener  *fileOpener
	store   *positionStore
	targets *targetSet

	dirs dirCache
}

// listRelatives returns the paths to which a rotation may have moved the files of a log. For a
// link they are beside its destination. Excluded paths are left out.
func (s *rotationSearch) listRelatives(l *log, now time.Time) []string {
	path := s.targets.resolvePath(l)
	if base := trimRotation(path); base != path && parseIndex(trimCompression(path), base) < 0 {
		// A dated file can only be compressed, and may have thousands of relatives.
		return slices.DeleteFunc([]string{path + ".gz", path + ".bz2", path + ".z"}, l.excludes)
	}
	return slices.DeleteFunc(s.dirs.listRelatives(path, now), l.excludes)
}

// wasRotated reports whether a rotated file has the content of p. The same content in f, at the old
// path, has then been written a second time. A backup of an editor is no rotation.
func (s *rotationSearch) wasRotated(p *position, f *file, now time.Time) bool {
	hasContent := func(g *file) bool {
		if g.id != f.id && g.isFileOf(p) {
			return true
		}
		return g.compressed != nil && f.compressed == nil && g.hasContent(p)
	}

	return slices.ContainsFunc(s.listRelatives(f.log, now), func(path string) bool {
		return !strings.HasSuffix(path, ".bak") && s.opener.inspectFile(path, now, hasContent)
	})
}

// hasFile reports whether the file of p, which is closed, still exists beside its log or beside f.
func (s *rotationSearch) hasFile(p *position, f *file, now time.Time) bool {
	paths := slices.Concat(
		s.dirs.listRelatives(f.path, now),
		s.dirs.listRelatives(p.path, now),
		[]string{p.path, trimRotation(p.path)},
	)

	isFileOfPosition := func(g *file) bool { return g.isFileOf(p) }
	return slices.ContainsFunc(paths, func(path string) bool {
		return path != f.path && resolvesTo(path, p.id) && s.opener.inspectFile(path, now, isFileOfPosition)
	})
}
