package tail

import (
	"errors"
	"slices"
	"strings"
	"time"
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

// admitFile starts reading a file that a target has just opened.
func (t *Tailer) admitFile(f *file, now time.Time) error {
	if f.log.polled == 0 { // earlier files may have unread lines, even if this one is known
		defer t.findRotatedFiles(f.log, now)
	}
	if p := t.findByInode(f); p != nil {
		t.resumeFile(f, p)
		return nil
	}
	return t.identifyContent(f, now)
}

// findByInode returns the position of this very file, or nil. The position of another selected
// link to it does not count.
func (t *Tailer) findByInode(f *file) (found *position) {
	for _, p := range t.store.byID[f.id] {
		switch other := t.targets.byPath[p.path]; {
		case t.findReader(p) != nil:
		case !f.isFileOf(p): // it was truncated, or its inode was reused
			t.releasePosition(p)
		case other != nil && other != f.target && (resolvesTo(p.path, f.id) || t.isSecondName(other.log)):
		case found == nil || isCloser(p.path, found.path, f.path):
			found = p
		}
	}
	return found
}

// isSecondName reports whether the path of a log is a link to another selected path. Its readers
// and positions stay with it when their files are renamed.
func (t *Tailer) isSecondName(l *log) bool {
	destination := t.resolvePath(l)
	return destination != l.path && t.targets.byPath[destination] != nil
}

// isCloser reports whether a is a better former name of path than b.
func isCloser(a, b, path string) bool { return a == path || b != path && canRotateTo(a, path) }

// findReader returns the open file that has a position, or nil.
func (t *Tailer) findReader(p *position) *file {
	for _, f := range t.open[p.id] {
		if f.pos == p {
			return f
		}
	}
	return nil
}

// releasePosition records that the file of p no longer has its content.
func (t *Tailer) releasePosition(p *position) {
	if t.store.setInode(p, inode{}); p.isEmpty() {
		t.store.drop(p)
	}
}

// identifyContent applies the rules from the second on.
func (t *Tailer) identifyContent(f *file, now time.Time) error {
	if f.compressed != nil && t.isBeingCompressed(f, now) {
		t.waiting[f] = true
		return nil
	}
	p, wait := t.findReplaced(f, now)
	if p == nil && !wait {
		t.findRotatedFiles(f.log, now)
		p, wait = t.findOriginal(f, now)
	}
	if p == nil && !wait && f.isUnidentified() {
		p, wait = t.cfg.Circle.findPosition(t, f, now)
	}
	switch {
	case !f.isUnidentified(): // the search has found it as the copy of another file
	case wait:
		t.waiting[f] = true
	case p == nil:
		return t.startFile(f, now)
	case t.findReader(p) != nil:
		t.replaceFile(t.findReader(p), f)
	default:
		t.resumeFile(f, p)
	}
	return nil
}

// isBeingCompressed reports whether a compressed file may still grow. Each poll would decompress it
// from its start.
func (t *Tailer) isBeingCompressed(f *file, now time.Time) bool {
	age, source := time.Duration(now.UnixNano()-f.modified), trimCompression(f.path)
	if age < t.settings.Delay {
		return true
	}
	if age > compressTime || source == f.path {
		return false
	}
	_, err := statPath(source) // gzip deletes it at the end
	return err == nil
}

// findReplaced returns the position of the last file at the path of f, if f has its content.
func (t *Tailer) findReplaced(f *file, now time.Time) (p *position, wait bool) {
	p = t.store.findLatest(f.path)
	if p == nil || p.isEmpty() || f.isRewritten || !p.matchesHead(f.src) || t.wasRotated(p, f, now) {
		return nil, false
	}
	if old := t.findReader(p); f.hasContent(p) && (old == nil || isPrefix(old, f)) {
		return p, false
	} else if old != nil && f.size >= old.size || old == nil && f.size >= p.off {
		return nil, false
	}
	return nil, p.headSize == headBytes && f.mayBeCopying(now)
}

// wasRotated reports whether a rotated file has the content of p. The same content in f, at the old
// path, has then been written a second time. A backup of an editor is no rotation.
func (t *Tailer) wasRotated(p *position, f *file, now time.Time) bool {
	return slices.ContainsFunc(t.listRelatives(f.log, now), func(path string) bool {
		return !strings.HasSuffix(path, ".bak") && t.inspectFile(path, now, func(g *file) bool {
			return g.id != f.id && g.isFileOf(p) || g.compressed != nil && f.compressed == nil && g.hasContent(p)
		})
	})
}

// findOriginal returns the position of the content that a rotation has copied or compressed to f.
// While the original still has that content, f is a file of its own.
func (t *Tailer) findOriginal(f *file, now time.Time) (*position, bool) {
	t.verifyEmptyOriginals(f, now)
	for _, p := range slices.Backward(t.store.listOriginals(f)) {
		if !canRotateTo(p.path, f.path) || f.compressed == nil && t.store.isNumberedLog(p) {
			continue
		}
		if original := t.findReader(p); original != nil {
			t.verifyContent(original, now)
		}
		switch original := t.findReader(p); {
		case !f.isUnidentified():
			return nil, false
		case t.store.byKey[p.key] != p: // it was empty
		case original != nil:
			// A deleted file is read to its end first.
			if original.links == 0 && f.hasContent(p) || isPrefix(f, original) && f.mayBeCopying(now) {
				return nil, true
			}
		case f.hasContent(p) && !t.hasFile(p, f, now):
			return p, false
		case p.origin != nil && p.headSize == headBytes && f.compressed == nil && f.size < p.off && p.matchesHead(f.src):
			return p, false // the last lines were read between the copy and the truncation
		}
	}
	return nil, false
}

// hasFile reports whether the file of p, which is closed, still exists beside its log or beside f.
func (t *Tailer) hasFile(p *position, f *file, now time.Time) bool {
	paths := slices.Concat(t.dirs.listRelatives(f.path, now), t.dirs.listRelatives(p.path, now), []string{p.path, trimRotation(p.path)})
	return slices.ContainsFunc(paths, func(path string) bool {
		return path != f.path && resolvesTo(path, p.id) && t.inspectFile(path, now, func(g *file) bool { return g.isFileOf(p) })
	})
}

// startFile gives new content a position.
func (t *Tailer) startFile(f *file, now time.Time) error {
	off, err := t.findFirstLine(f)
	if f.compressed != nil && t.settings.Format == "" {
		err = errCompressed
	}
	if err != nil {
		t.closeFile(f)
		return err
	}
	at := max(f.modified, f.birthTime)
	if f.size == 0 {
		at = max(at, now.UnixNano())
	}
	f.setPosition(t.store.add(f.id, f.log.path, at))
	f.pos.extendHead(f.src, headBytes)
	if f.seek(off); off > 0 {
		t.updatePosition(f)
	}
	t.followFile(f, f.log)
	return nil
}

// resumeFile continues f at a position.
func (t *Tailer) resumeFile(f *file, p *position) {
	t.assignPosition(p, f)
	f.setPosition(p)
	off := p.off
	if p.origin != nil {
		f.origin, off, p.origin = p.origin, p.read, nil
	}
	if f.compressed == nil {
		off = min(off, f.size)
	}
	if f.seek(off); off < p.off {
		t.updatePosition(f)
	}
	isDone := f.compressed != nil && (p.final || f.compressed.hasLength(off))
	if p.final != isDone {
		p.final = isDone
		t.store.markChanged(p)
	}
	if isDone {
		t.closeFile(f)
		return
	}
	// The unread lines of a rotated file were written under its former name.
	if l := t.logs[p.path]; l != nil && (f.target == nil || canRotateTo(p.path, f.target.path)) {
		f.log = l
	} else if p.path != f.log.path {
		t.store.moveToLog(p, f.log.path)
	}
	t.followFile(f, f.log)
}

func (t *Tailer) assignPosition(p *position, f *file) {
	if p.id != f.id || p.at < f.birthTime {
		p.at = max(p.at, f.birthTime)
		t.store.setInode(p, f.id)
	}
}

// replaceFile continues the reader old in the descriptor of f, which has all its content.
func (t *Tailer) replaceFile(old, f *file) {
	_ = old.fd.Close() // it was only read
	removeFrom(t.open, old.id, old)
	removeFrom(t.open, f.id, f)
	old.descriptor, old.changed, f.closed = f.descriptor, f.changed, true
	t.open[old.id] = append(t.open[old.id], old)
	t.assignPosition(old.pos, old)
	t.attachFile(f.target, old)
	t.enqueue(old.log)
}

func (t *Tailer) followFile(f *file, l *log) {
	l.addFile(f)
	l.updateProgress(t.now())
	t.enqueue(l)
}

// moveToTarget makes a renamed file a part of the log of its new name.
func (t *Tailer) moveToTarget(f *file) {
	old := f.log
	old.removeFile(f)
	old.updateProgress(t.now())
	t.retireLog(old)
	t.store.moveToLog(f.pos, f.target.path)
	t.followFile(f, f.target.log)
}

// retryWaiting tries again to identify the files that wait.
func (t *Tailer) retryWaiting(now time.Time) {
	waiting := t.waiting
	t.waiting = map[*file]bool{}
	for f := range waiting {
		switch {
		case !f.isUnidentified():
		case f.target == nil:
			t.closeFile(f)
		default:
			t.reidentifyFile(f, now)
		}
	}
}

func (t *Tailer) reidentifyFile(f *file, now time.Time) {
	if info, err := statFile(f.fd); err == nil {
		f.setInfo(info, now)
	}
	t.detectFormat(f)
	if err := t.identifyContent(f, now); err != nil {
		t.reportProblem(f.log, f.path, err)
	}
}

// verifyContent restarts a file whose content has been replaced, or which has got its first
// bytes. It reports whether it has.
func (t *Tailer) verifyContent(f *file, now time.Time) bool {
	switch {
	case f.pos == nil || f.closed:
		return false
	case f.off == 0 && f.compressed == nil && detectCompression(f.fd, t.settings.Format) != "":
		f.pos.head, f.pos.headSize = 0, 0 // its first bytes were too few to show the format
	case f.pos.isEmpty() && f.off == 0:
		if !new(position).extendHead(f.src, headBytes) {
			return false
		}
	case f.compressed != nil:
		return false
	default:
		if before, err := readBefore(f.src, f.off); err == nil && t.matchBefore(f, before) && f.pos.matchesHead(f.src) {
			return false
		}
	}
	t.restartFile(f, now)
	return true
}

// restartFile identifies the new content of an open file.
func (t *Tailer) restartFile(f *file, now time.Time) {
	p, wasEmpty := f.pos, f.pos.isEmpty() && f.off == 0
	if wasEmpty && f.target == nil { // it was renamed before its first line
		if t.detectFormat(f); f.compressed != nil { // a compressor had just created it; its new name decides
			t.releasePosition(p)
			t.closeFile(f)
			return
		}
		p.extendHead(f.src, headBytes)
		t.store.markChanged(p)
		return
	}
	t.batch.detachFile(f)
	p.read, p.origin = f.off, f.origin
	t.releasePosition(p)
	f.pos = nil
	if f.target == nil { // the configuration does not select the new content
		t.closeFile(f)
		return
	}
	f.log.removeFile(f)
	t.enqueue(f.log)
	info, _ := statFile(f.fd)
	f.log, f.opened, f.isRestarted = f.target.log, now, true
	f.isRewritten = wasEmpty && info.modified-p.at > int64(saveTime)
	f.hole = hole{afterTruncation: !wasEmpty || f.hole.afterTruncation}
	f.seek(0)
	t.reidentifyFile(f, now)
}
