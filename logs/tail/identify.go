package tail

import (
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

// This file decides where reading begins in a selected file. The first rule that applies counts:
//
//  1. It is the file of a position: it continues there.
//  2. It has the content of the last file at its path, which was not rotated: it continues there.
//  3. It has the content of a file that was truncated or deleted, and a name that a rotation could
//     have given it: it continues there.
//  4. It is new.
//
// A file waits while it may be a copy that is still being made.

const (
	compressTime = 2 * time.Second        // without a change, after which a compressed file is whole
	copyTime     = 3 * time.Second        // from the end of a copy to the truncation of its original
	maxCopyTime  = 15 * time.Second       // for which a file may grow as a copy, plus its time at copyRate
	copyRate     = 20 << 20               // bytes that a slow disk syncs in a second
	saveTime     = 500 * time.Millisecond // for which an editor leaves a file empty
)

// errCompressed is the reason for which a selected compressed file is not read.
var errCompressed = errors.New("it is compressed: set the block decompression to read it")

// A contentTracker matches the content of files with positions, when a file is opened and whenever
// its content is replaced.
type contentTracker struct {
	faults   *condition.Set
	logger   *slog.Logger
	now      func() time.Time
	settings *Settings
	opener   *fileOpener
	store    *positionStore
	targets  *targetSet
	logs     *logSet
	files    *fileTable
	batch    *batch
	search   *rotationSearch
	policy   *startPolicy
	member   *groupMember

	waiting map[*file]bool // open files that cannot be identified yet
}

// admitFile starts reading a file that a target has just opened.
func (c *contentTracker) admitFile(f *file, now time.Time) error {
	if f.log.polled == 0 { // earlier files may have unread lines, even if this one is known
		defer c.findRotatedFiles(f.log, now)
	}

	p := c.findByInode(f)
	if p != nil {
		c.resumeFile(f, p)
		return nil
	}
	return c.identifyContent(f, now)
}

// findByInode returns the position of this very file, or nil. The position of another selected
// link to it does not count.
func (c *contentTracker) findByInode(f *file) (found *position) {
	for _, p := range c.store.byID[f.id] {
		if c.files.findReader(p) != nil {
			continue
		}
		if !f.isFileOf(p) { // it was truncated, or its inode was reused
			c.store.releasePosition(p)
			continue
		}
		if c.belongsToOtherLink(p, f) {
			continue
		}

		if found == nil || isCloser(p.path, found.path, f.path) {
			found = p
		}
	}
	return found
}

// belongsToOtherLink reports whether p is the position of another selected name of the file f.
func (c *contentTracker) belongsToOtherLink(p *position, f *file) bool {
	other := c.targets.byPath[p.path]
	if other == nil || other == f.target {
		return false
	}
	return resolvesTo(p.path, f.id) || c.targets.isSecondName(other.log)
}

// isCloser reports whether a is a better former name of path than b.
func isCloser(a, b, path string) bool {
	if a == path {
		return true
	}
	return b != path && canRotateTo(a, path)
}

// identifyContent applies the rules from the second on.
func (c *contentTracker) identifyContent(f *file, now time.Time) error {
	if f.compressed != nil && c.isBeingCompressed(f, now) {
		c.waiting[f] = true
		return nil
	}

	p, wait := c.findReplaced(f, now)
	if p == nil && !wait {
		c.findRotatedFiles(f.log, now)
		p, wait = c.findOriginal(f, now)
	}
	if p == nil && !wait && f.isUnidentified() {
		p, wait = c.member.findPosition(f, now)
	}

	switch {
	case !f.isUnidentified(): // the search has found it as the copy of another file
	case wait:
		c.waiting[f] = true
	case p == nil:
		return c.startFile(f, now)
	case c.files.findReader(p) != nil:
		c.replaceFile(c.files.findReader(p), f)
	default:
		c.resumeFile(f, p)
	}
	return nil
}

// isBeingCompressed reports whether a compressed file may still grow. Each poll would decompress it
// from its start.
func (c *contentTracker) isBeingCompressed(f *file, now time.Time) bool {
	age := time.Duration(now.UnixNano() - f.modified)
	if age < c.settings.Delay {
		return true
	}

	source := trimCompression(f.path)
	if age > compressTime || source == f.path {
		return false
	}
	_, err := statPath(source) // gzip deletes it at the end
	return err == nil
}

// findReplaced returns the position of the last file at the path of f, if f has its content.
func (c *contentTracker) findReplaced(f *file, now time.Time) (p *position, wait bool) {
	p = c.store.findLatest(f.path)
	if p == nil || p.isEmpty() || f.isRewritten {
		return nil, false
	}
	if !p.matchesHead(f.src) || c.search.wasRotated(p, f, now) {
		return nil, false
	}

	old := c.files.findReader(p)
	if f.hasContent(p) {
		if old == nil || isPrefix(old, f) || old.isStale() {
			return p, false
		}
	}

	// f begins like the last file. If it is shorter, it may be a copy that is still being made.
	oldSize := p.off
	if old != nil {
		oldSize = old.size
	}
	if f.size >= oldSize {
		return nil, false
	}
	return nil, p.headSize == headBytes && f.mayBeCopying(now)
}

// findOriginal returns the position of the content that a rotation has copied or compressed to f.
// While the original still has that content, f is a file of its own.
func (c *contentTracker) findOriginal(f *file, now time.Time) (*position, bool) {
	c.verifyEmptyOriginals(f, now)

	for _, p := range slices.Backward(c.store.listOriginals(f)) {
		if !canRotateTo(p.path, f.path) {
			continue
		}
		if f.compressed == nil && c.store.isNumberedLog(p) {
			continue
		}

		if original := c.files.findReader(p); original != nil {
			c.verifyContent(original, now)
		}

		switch original := c.files.findReader(p); {
		case !f.isUnidentified():
			return nil, false
		case c.store.byKey[p.key] != p: // it was empty
		case original != nil:
			// A deleted file is read to its end first.
			if original.links == 0 && f.hasContent(p) {
				return nil, true
			}
			if isPrefix(f, original) && f.mayBeCopying(now) {
				return nil, true
			}
		case f.hasContent(p) && !c.search.hasFile(p, f, now):
			return p, false
		case f.isShortCopyOf(p):
			return p, false // the last lines were read between the copy and the truncation
		}
	}
	return nil, false
}

// isShortCopyOf reports whether f begins like the truncated content of p, but ends before its offset.
func (f *file) isShortCopyOf(p *position) bool {
	wasTruncated := p.origin != nil
	isShorter := f.compressed == nil && f.size < p.off
	hasFullHead := p.headSize == headBytes
	if !wasTruncated || !isShorter || !hasFullHead {
		return false
	}
	return p.matchesHead(f.src)
}

// startFile gives new content a position.
func (c *contentTracker) startFile(f *file, now time.Time) error {
	off, err := c.policy.findFirstLine(f)
	if f.compressed != nil && c.settings.Format == "" {
		err = errCompressed
	}
	if err != nil {
		c.files.closeFile(f)
		return err
	}

	at := max(f.modified, f.birthTime)
	if f.size == 0 {
		at = max(at, now.UnixNano())
	}

	f.setPosition(c.store.add(f.id, f.log.path, at))
	f.pos.extendHead(f.src, headBytes)
	f.seek(off)
	if off > 0 {
		c.store.updatePosition(f)
	}

	c.files.followFile(f, f.log)
	return nil
}

// resumeFile continues f at a position.
func (c *contentTracker) resumeFile(f *file, p *position) {
	c.store.assignPosition(p, f)
	f.setPosition(p)

	off := p.off
	if p.origin != nil {
		f.origin = p.origin
		off = p.read
		p.origin = nil
	}
	if f.compressed == nil {
		off = min(off, f.size)
	}
	f.seek(off)
	if off < p.off {
		c.store.updatePosition(f)
	}

	isDone := false
	if f.compressed != nil {
		isDone = p.final || f.compressed.hasLength(off)
	}
	if p.final != isDone {
		p.final = isDone
		c.store.markChanged(p)
	}

	if isDone {
		c.files.closeFile(f)
		return
	}

	// The unread lines of a rotated file were written under its former name.
	l := c.logs.byPath[p.path]
	isRotated := f.target == nil || canRotateTo(p.path, f.target.path)
	if l != nil && isRotated {
		f.log = l
	} else if p.path != f.log.path {
		c.store.moveToLog(p, f.log.path)
	}

	c.files.followFile(f, f.log)
}

// replaceFile continues the reader old in the descriptor of f, which has all its content.
func (c *contentTracker) replaceFile(old, f *file) {
	c.files.replaceDescriptor(old, f)
	c.store.assignPosition(old.pos, old)
	c.files.attachFile(f.target, old)
	c.logs.enqueue(old.log)
}

// moveToTarget makes a renamed file a part of the log of its new name.
func (c *contentTracker) moveToTarget(f *file) {
	old := f.log
	old.removeFile(f)
	old.updateProgress(c.now())
	c.logs.retireLog(old)

	c.store.moveToLog(f.pos, f.target.path)
	c.files.followFile(f, f.target.log)
}

// retryWaiting tries again to identify the files that wait.
func (c *contentTracker) retryWaiting(now time.Time) {
	waiting := c.waiting
	c.waiting = map[*file]bool{}

	for f := range waiting {
		switch {
		case !f.isUnidentified():
		case f.target == nil:
			c.files.closeFile(f)
		default:
			c.reidentifyFile(f, now)
		}
	}
}

func (c *contentTracker) reidentifyFile(f *file, now time.Time) {
	if info, err := statFile(f.fd); err == nil {
		f.setInfo(info, now)
	}

	c.opener.detectFormat(f)
	if err := c.identifyContent(f, now); err != nil {
		c.logs.reportProblem(f.log, f.path, err)
	}
}

// verifyContent restarts a file whose content has been replaced, or which has got its first
// bytes. It reports whether it has.
func (c *contentTracker) verifyContent(f *file, now time.Time) bool {
	switch {
	case f.pos == nil || f.closed:
		return false
	case f.off == 0 && f.compressed == nil && detectCompression(f.fd, c.settings.Format) != "":
		f.pos.head, f.pos.headSize = 0, 0 // its first bytes were too few to show the format
	case f.pos.isEmpty() && f.off == 0:
		if !new(position).extendHead(f.src, headBytes) {
			return false
		}
	case f.compressed != nil:
		return false
	default:
		before, err := readBefore(f.src, f.off)
		if err == nil && c.matchBefore(f, before) && f.pos.matchesHead(f.src) {
			return false
		}
	}

	c.restartFile(f, now)
	return true
}

// restartFile identifies the new content of an open file.
func (c *contentTracker) restartFile(f *file, now time.Time) {
	if f.isStale() {
		c.closeStale(f, now)
		return
	}

	p := f.pos
	wasEmpty := p.isEmpty() && f.off == 0
	if wasEmpty && f.target == nil { // it was renamed before its first line
		c.opener.detectFormat(f)
		if f.compressed != nil { // a compressor had just created it; its new name decides
			c.store.releasePosition(p)
			c.files.closeFile(f)
			return
		}

		p.extendHead(f.src, headBytes)
		c.store.markChanged(p)
		return
	}

	c.releaseContent(f)
	if f.target == nil { // the configuration does not select the new content
		c.files.closeFile(f)
		return
	}

	c.logs.enqueue(f.log)

	info, _ := statFile(f.fd)
	f.log = f.target.log
	f.opened = now
	f.isRestarted = true
	f.isRewritten = wasEmpty && info.modified-p.at > int64(saveTime)
	f.hole = hole{afterTruncation: !wasEmpty || f.hole.afterTruncation}
	f.seek(0)
	c.reidentifyFile(f, now)
}

// releaseContent separates f from its position and its log. The position keeps the state of the reader, so
// that a copy of the old content continues there.
func (c *contentTracker) releaseContent(f *file) {
	c.batch.detachFile(f)
	f.pos.read = f.off
	f.pos.origin = f.origin
	c.store.releasePosition(f.pos)
	f.pos = nil
	f.log.removeFile(f)
}

// closeStale closes a file whose descriptor can no longer be read. The next poll opens its path again,
// even if the inode number is the same.
func (c *contentTracker) closeStale(f *file, now time.Time) {
	p := f.pos
	hasUnreadLines := f.countUnread() > 0
	if f.target != nil {
		c.files.detachFile(f.target, now)
	}

	c.releaseContent(f)
	c.findRotatedFiles(f.log, now) // before closeFile retires a log without a target
	c.files.closeFile(f)

	if hasUnreadLines && c.files.findReader(p) == nil {
		reportSuspectedLoss(c.faults, f.path, "stale file handle: its unread lines are lost if another host has deleted it")
	}
}
