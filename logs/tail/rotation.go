package tail

import (
	"slices"
	"time"
)

const (
	clockStep = 20 * time.Millisecond // by which the times of files may lag
	copySlack = 5 * time.Second       // by which a copy may be older than the last read of its original
)

// findRotatedFiles opens the rotated files of a log that have unread lines.
func (c *contentTracker) findRotatedFiles(l *log, now time.Time) {
	since := c.policy.findUnseenTime(l)
	c.resumeUnfinished(l, now)
	c.startUnseen(l, since, now)
	l.searched = now.UnixNano()
}

// resumeUnfinished resumes the content of a log that has been renamed, copied or compressed while no
// file was open for it.
func (c *contentTracker) resumeUnfinished(l *log, now time.Time) {
	if c.store.findLatest(l.path) == nil {
		return
	}

	paths := c.search.listRelatives(l, now)
	for _, p := range c.store.listRelatives(l.path) {
		if p.path != l.path || !c.needsFile(p) {
			continue
		}

		for _, path := range paths {
			if resolvesTo(path, p.id) {
				c.resumeRotated(p, path, (*file).isFileOf, now)
			}
		}

		for _, path := range paths {
			if c.needsFile(p) && c.mayBeCopy(l, p, path, now) {
				c.resumeRotated(p, path, (*file).isCopyOf, now)
			}
		}

		// After the first search an open file follows its renames, so only a truncation matters.
		mayHaveMoved := l.searched == 0 || p.origin != nil
		if mayHaveMoved && c.needsFile(p) {
			c.findMovedFile(l, p, now)
		}
	}
}

// startUnseen reads the unseen files of a log from their start, under the name of the log.
func (c *contentTracker) startUnseen(l *log, since int64, now time.Time) {
	target := c.targets.byPath[l.path]
	if target == nil {
		return
	}

	current := target.file
	if current != nil && current.pos != nil && !current.pos.isEmpty() {
		return // the log has not been rotated
	}

	for _, path := range c.search.findUnseen(l, current, since, now) {
		// A selected file is read under its own name.
		isSkippedArchive := trimCompression(path) != path && c.settings.Format == ""
		isReadByTarget := c.targets.byPath[path] != nil && !isSkippedArchive && !c.targets.isSecondName(l)
		if isReadByTarget || c.member.isSelectedElsewhere(path) {
			continue
		}

		var p *position
		isOpened := c.opener.inspectFile(path, now, func(f *file) bool {
			p = c.store.add(f.id, l.path, max(f.modified, f.birthTime))
			p.extendHead(f.src, headBytes)
			return true
		})
		if isOpened {
			c.resumeRotated(p, path, (*file).isFileOf, now)
		}
	}
}

// needsFile reports whether p may have unread lines, but no open file.
func (c *contentTracker) needsFile(p *position) bool {
	return !p.final && c.files.findReader(p) == nil
}

// mayBeCopy reports whether the file at path can have unread lines of p, and has no position of its own.
func (c *contentTracker) mayBeCopy(l *log, p *position, path string, now time.Time) bool {
	info, err := statPath(path)
	if err != nil || info.modified < p.at-int64(clockStep) || !canRotateTo(c.targets.resolvePath(l), path) {
		return false
	}
	if trimCompression(path) == path && c.store.isNumberedLog(p) {
		return false
	}

	for _, f := range c.files.byInode[info.id] { // cp may have overwritten an earlier copy
		c.verifyContent(f, now)
	}

	return !slices.ContainsFunc(c.store.byID[info.id], func(own *position) bool {
		if findLogName(own.path) != findLogName(p.path) {
			return false
		}
		return c.opener.inspectFile(path, now, func(f *file) bool { return f.isFileOf(own) })
	})
}

// resumeRotated continues a position in the file at path, if that matches.
func (c *contentTracker) resumeRotated(p *position, path string, matches func(*file, *position) bool, now time.Time) {
	f, err := c.opener.openFile(path, c.logs.byPath[p.path], now)
	if err != nil {
		return
	}
	if c.files.findReader(p) != nil || !matches(f, p) {
		_ = f.fd.Close() // it was only read
		return
	}

	if target := c.targets.byPath[path]; target != nil && target.hasUnidentifiedFile(f.id) {
		_ = f.fd.Close() // the target has opened it already
		target.file.fileInfo = f.fileInfo
		f = target.file
		c.opener.detectFormat(f)
	} else {
		c.files.addDetached(f)
	}
	c.resumeFile(f, p)
}

// isCopyOf reports whether an unselected file provably has the content of p. A few equal bytes,
// such as a header, prove that only for a file that was created after they were read.
func (f *file) isCopyOf(p *position) bool {
	isShort := max(p.off, int64(p.headSize)) < tailBytes
	mayBeNewer := f.birthTime == 0 || f.birthTime >= p.at-int64(copySlack)
	isConclusive := !isShort || mayBeNewer
	return f.hasContent(p) && isConclusive
}
