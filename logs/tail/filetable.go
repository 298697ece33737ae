package tail

import (
	"math"
	"time"
)

// A fileTable holds the open files, and links them to their targets and logs.
//
// Invariant: detached has the files of byInode that have no target. A closed file is in neither.
type fileTable struct {
	logs *logSet
	now  func() time.Time

	byInode  map[inode][]*file // a file is open once for each of its selected links
	detached map[*file]bool
}

func newFileTable(set *logSet, now func() time.Time) *fileTable {
	return &fileTable{logs: set, now: now, byInode: map[inode][]*file{}, detached: map[*file]bool{}}
}

// addFile adds a file that the caller then attaches to a target.
func (t *fileTable) addFile(f *file) { t.byInode[f.id] = append(t.byInode[f.id], f) }

// addDetached adds a file without a target.
func (t *fileTable) addDetached(f *file) {
	t.addFile(f)
	t.detached[f] = true
}

// replaceDescriptor gives old the descriptor of f, and removes f.
func (t *fileTable) replaceDescriptor(old, f *file) {
	_ = old.fd.Close() // it was only read
	removeFrom(t.byInode, old.id, old)
	removeFrom(t.byInode, f.id, f)

	old.descriptor = f.descriptor
	old.changed = f.changed
	f.closed = true
	t.addFile(old)
}

// detectCharsets applies a new default encoding to the uncompressed files.
func (t *fileTable) detectCharsets(chars charset) {
	for _, files := range t.byInode {
		for _, f := range files {
			if f.compressed == nil {
				f.chars = chars.detectFrom(f.src)
			}
		}
	}
}

// closeAll closes all descriptors and origins at shutdown.
func (t *fileTable) closeAll() {
	for _, files := range t.byInode {
		for _, f := range files {
			if f.origin != nil {
				f.origin.Close()
			}
			_ = f.fd.Close() // it was only read
		}
	}
}

func (t *fileTable) closeFile(f *file) {
	f.closed = true
	f.origin.Lag(false)
	_ = f.fd.Close() // it was only read

	removeFrom(t.byInode, f.id, f)
	delete(t.detached, f)

	f.log.removeFile(f)
	f.log.updateProgress(t.now())
	t.logs.retireLog(f.log)
}

// findReader returns the open file that has a position, or nil.
func (t *fileTable) findReader(p *position) *file {
	for _, f := range t.byInode[p.id] {
		if f.pos == p {
			return f
		}
	}
	return nil
}

func (t *fileTable) followFile(f *file, l *log) {
	l.addFile(f)
	l.updateProgress(t.now())
	t.logs.enqueue(l)
}

// attachFile records that a target leads to f.
func (t *fileTable) attachFile(p *target, f *file) {
	p.file = f
	f.target = p
	f.path = p.path

	f.closePolicy = keepOpen
	f.limit = math.MaxInt64
	delete(t.detached, f)
}

// detachFile records that a target no longer leads to its file.
func (t *fileTable) detachFile(p *target, now time.Time) {
	f := p.file
	if f == nil {
		return
	}

	p.file = nil
	f.target = nil
	if !f.closed {
		t.detached[f] = true
		f.changed = now
		t.logs.enqueue(f.log)
	}
}
