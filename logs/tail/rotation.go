package tail

import (
	"slices"
	"time"
)

const (
	clockStep = 20 * time.Millisecond // by which the times of files may lag
	copySlack = 5 * time.Second       // by which a copy may be older than the last read of its original
)

// listRelatives returns the paths to which a rotation may have moved the files of a log. For a
// link they are beside its destination. Excluded paths are left out.
func (t *Tailer) listRelatives(l *log, now time.Time) []string {
	path := t.resolvePath(l)
	if base := trimRotation(path); base != path && parseIndex(trimCompression(path), base) < 0 {
		// A dated file can only be compressed, and may have thousands of relatives.
		return slices.DeleteFunc([]string{path + ".gz", path + ".bz2", path + ".z"}, l.excludes)
	}
	return slices.DeleteFunc(t.dirs.listRelatives(path, now), l.excludes)
}

func (t *Tailer) resolvePath(l *log) string {
	if target := t.targets.byPath[l.path]; target != nil && len(target.names) > 0 {
		return target.names[len(target.names)-1]
	}
	return l.path
}

// findRotatedFiles resumes the unfinished content of a log that has been renamed, copied or
// compressed while no file was open for it.
func (t *Tailer) findRotatedFiles(l *log, now time.Time) {
	if t.store.findLatest(l.path) == nil {
		return
	}
	paths, since := t.listRelatives(l, now), t.store.findReadTime(l.path)
	for _, p := range t.store.listRelatives(l.path) {
		if p.path != l.path || p.final || t.findReader(p) != nil {
			continue
		}
		for _, path := range paths {
			if resolvesTo(path, p.id) {
				t.resumeRotated(p, path, (*file).isFileOf, now)
			}
		}
		for _, path := range paths {
			if t.findReader(p) == nil && !p.final && t.mayBeCopy(l, p, path, now) {
				t.resumeRotated(p, path, (*file).isCopyOf, now)
			}
		}
		// After the first search an open file follows its renames, so only a truncation matters.
		if (l.searched == 0 || p.origin != nil) && t.findReader(p) == nil && !p.final {
			t.findMovedFile(l, p, now)
		}
	}
	t.reportUnreadFiles(l, paths, max(since, l.searched), now)
	l.searched = now.UnixNano()
}

// mayBeCopy reports whether the file at path can have unread lines of p, and has no position of its own.
func (t *Tailer) mayBeCopy(l *log, p *position, path string, now time.Time) bool {
	info, err := statPath(path)
	if err != nil || info.modified < p.at-int64(clockStep) || !canRotateTo(t.resolvePath(l), path) {
		return false
	}
	if trimCompression(path) == path && t.store.isNumberedLog(p) {
		return false
	}
	for _, f := range t.open[info.id] { // cp may have overwritten an earlier copy
		t.verifyContent(f, now)
	}
	return !slices.ContainsFunc(t.store.byID[info.id], func(own *position) bool {
		return findLogName(own.path) == findLogName(p.path) && t.inspectFile(path, now, func(f *file) bool { return f.isFileOf(own) })
	})
}

// resumeRotated continues a position in the file at path, if that matches.
func (t *Tailer) resumeRotated(p *position, path string, matches func(*file, *position) bool, now time.Time) {
	f, err := t.openFile(path, t.logs[p.path], now)
	if err != nil {
		return
	}
	if t.findReader(p) != nil || !matches(f, p) {
		_ = f.fd.Close() // it was only read
		return
	}
	if target := t.targets.byPath[path]; target != nil && target.file != nil && target.file.id == f.id && target.file.isUnidentified() {
		_ = f.fd.Close() // the target has opened it already
		target.file.fileInfo, f = f.fileInfo, target.file
		t.detectFormat(f)
	} else {
		t.open[f.id], t.detached[f] = append(t.open[f.id], f), true
	}
	t.resumeFile(f, p)
}

// isCopyOf reports whether an unselected file provably has the content of p. A few equal bytes,
// such as a header, prove that only for a file that was created after they were read.
func (f *file) isCopyOf(p *position) bool {
	isShort := max(p.off, int64(p.headSize)) < tailBytes
	return f.hasContent(p) && (!isShort || f.birthTime == 0 || f.birthTime >= p.at-int64(copySlack))
}

// reportUnreadFiles logs the unselected files that seem to have been created and rotated unseen.
func (t *Tailer) reportUnreadFiles(l *log, paths []string, since int64, now time.Time) {
	for _, path := range paths {
		info, err := statPath(path)
		if err != nil || info.size == 0 || info.modified < since || t.targets.byPath[path] != nil || !canRotateTo(t.resolvePath(l), path) {
			continue
		}
		if t.inspectFile(path, now, func(f *file) bool {
			isKnown := func(p *position) bool { return p.id == f.id || p.headSize > 0 && p.matchesHead(f.src) }
			return f.birthTime >= since && !slices.ContainsFunc(t.store.listRelatives(l.path), isKnown)
		}) {
			t.cfg.Log.Warn("a new file looks like a rotated log, but no target selects it, so it is not read; use a pattern to read it", "path", path, "log", l.path)
		}
	}
}
