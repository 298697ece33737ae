package tail

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sys/unix"

	"github.com/divvy-collector/divvy/logs"
)

// A fileInfo is the result of stat.
type fileInfo struct {
	id       inode
	size     int64
	modified int64 // Unix ns
	blocks   int64 // bytes on the disk
	links    uint64
	mode     uint32
}

func statPath(path string) (fileInfo, error) {
	var st unix.Stat_t
	if err := unix.Stat(path, &st); err != nil {
		return fileInfo{}, err
	}
	return newFileInfo(&st), nil
}

func statFile(f *os.File) (info fileInfo, err error) {
	conn, err := f.SyscallConn()
	if err != nil {
		return info, err
	}

	var st unix.Stat_t
	outer := conn.Control(func(fd uintptr) { err = unix.Fstat(int(fd), &st) })
	if outer != nil || err != nil {
		return info, errors.Join(outer, err)
	}
	return newFileInfo(&st), nil
}

func newFileInfo(st *unix.Stat_t) fileInfo {
	return fileInfo{
		id:       inode{dev: uint64(st.Dev), ino: st.Ino},
		size:     st.Size,
		modified: st.Mtim.Nano(),
		blocks:   int64(st.Blocks) * 512,
		links:    uint64(st.Nlink),
		mode:     uint32(st.Mode),
	}
}

// checkType returns an error unless the file is a regular one.
func (info fileInfo) checkType() error {
	switch info.mode & unix.S_IFMT {
	case unix.S_IFREG:
		return nil
	case unix.S_IFDIR:
		return errors.New("it is a directory: to read the files in it, add /* and set file_match")
	}
	return errors.New("it is a pipe, a socket or a device, not a file")
}

func resolvesTo(path string, id inode) bool {
	info, err := statPath(path)
	return err == nil && info.id == id
}

// resolveLink returns the destination of a path that contains a link, or "".
func resolveLink(path string) string {
	if to, err := filepath.EvalSymlinks(path); err == nil && to != path {
		return to
	}
	return ""
}

// A closePolicy determines when a file without a target is closed.
type closePolicy uint8

const (
	keepOpen   closePolicy = iota
	closeAtEOL             // after its last whole line; it may be selected again
	closeAtEOF             // after its last byte; it is no longer written
)

// A descriptor gives access to the content of a file.
type descriptor struct {
	fileInfo   // at the last poll
	fd         *os.File
	path       string // where the file was last found
	birthTime  int64  // Unix ns; 0: unknown
	src        io.ReaderAt
	compressed *decompressor // src of a compressed file; else nil
	chars      charset
}

// A file is the reader of one position.
type file struct {
	descriptor
	log    *log
	target *target   // nil: the file is detached
	pos    *position // nil: it has not been identified
	origin *logs.Origin

	off     int64  // of the next line to read
	sent    int64  // of the next line to deliver
	before  []byte // the last bytes before off
	until   int64  // end of this round
	limit   int64  // end of the lines that were written before it got an excluded name
	inBatch bool   // the lines from sent to off are being delivered
	hole    hole

	opened, changed time.Time
	isRestarted     bool // it had other content since it was opened
	isRewritten     bool // it has been empty for longer than an editor takes
	closePolicy     closePolicy
	closed          bool
}

// setInfo records a new result of stat, and reports whether the file has changed.
func (f *file) setInfo(info fileInfo, now time.Time) bool {
	changed := info.size != f.size || info.modified != f.modified
	f.fileInfo = info
	if changed {
		f.changed = now
	}
	return changed
}

func (f *file) setPosition(p *position) {
	f.pos = p
	f.origin = &logs.Origin{ID: p.originID}
}

func (f *file) isUnidentified() bool { return f.pos == nil && !f.closed }

// isMisplaced reports whether f has been renamed to another selected path than that of its log.
func (f *file) isMisplaced() bool { return !f.closed && f.target != nil && f.target.log != f.log }

// isDescribedBy reports whether f is the file that info describes. The result is false for a closed
// file that has changed, so that it is opened again.
func (f *file) isDescribedBy(info fileInfo) bool {
	if f.id != info.id {
		return false
	}
	isUnchanged := f.size == info.size && f.modified == info.modified
	return !f.closed || isUnchanged
}

// isLastLineDue reports whether f has undelivered bytes that have waited too long for a newline.
func (f *file) isLastLineDue(now time.Time) bool {
	if f.compressed != nil || f.inBatch {
		return false
	}
	return f.countUnread() > 0 && now.Sub(f.changed) > lastLineTimeout
}

// hasNewExcludedName reports whether f has been renamed to an excluded path, and has no limit yet.
func (f *file) hasNewExcludedName() bool {
	return len(f.log.exclusions) > 0 && f.limit == math.MaxInt64 && f.log.excludes(findCurrentPath(f.fd))
}

// isStale reports whether f has been deleted by another host. Unlike a local disk, NFS does not keep
// such a file for its open descriptors.
func (f *file) isStale() bool {
	_, err := f.src.ReadAt(make([]byte, 1), f.off)
	return errors.Is(err, unix.ESTALE)
}

// isDecompressed reports whether f is compressed, and its decompressor has reached the end.
func (f *file) isDecompressed() bool { return f.compressed != nil && f.compressed.complete }

// isFileOf reports whether f is the very file that p was saved for, with the same content.
func (f *file) isFileOf(p *position) bool {
	if f.id != p.id || f.birthTime > p.at {
		return false
	}
	if p.isEmpty() {
		return true
	}
	if f.compressed != nil && p.matchesHead(f.src) {
		return true
	}
	return f.hasContent(p)
}

// hasContent reports whether f has the content that was read for p.
func (f *file) hasContent(p *position) bool {
	switch {
	case p.isEmpty():
		return false
	case f.compressed == nil:
		return p.matches(f.src)
	case !p.matchesHead(f.src):
		return false
	case !p.final || f.compressed.hasLength(p.off): // p.tail is not exact while a stage holds lines
		return true
	}

	before, err := readBefore(f.src, p.off)
	if err != nil {
		return errors.Is(err, errSeekPending)
	}
	return xxhash.Sum64(before) == p.tail
}

// isPrefix reports whether g begins with the content of f, judging by its first and last bytes.
func isPrefix(f, g *file) bool {
	isEqualAt := func(off int64, size int) bool {
		a, b := make([]byte, size), make([]byte, size)
		n, _ := f.src.ReadAt(a, off)
		m, _ := g.src.ReadAt(b, off)
		return n > 0 && n <= m && bytes.Equal(a[:n], b[:n])
	}

	info, err := statFile(f.fd)
	if err != nil || !isEqualAt(0, headBytes) {
		return false
	}
	if f.compressed != nil || g.compressed != nil {
		return true
	}
	return isEqualAt(max(0, info.size-tailBytes), tailBytes)
}

// mayBeCopying reports whether f is so new that the program that copies it may still be running.
func (f *file) mayBeCopying(now time.Time) bool {
	syncTime := time.Duration(f.size/copyRate) * time.Second
	openFor, idleFor := now.Sub(f.opened), now.Sub(f.changed)
	return min(openFor, idleFor) < copyTime+syncTime && openFor < maxCopyTime+syncTime
}

// countUnread returns the undelivered bytes of f. For a compressed file it returns the size on
// disk.
func (f *file) countUnread() int64 {
	switch {
	case f.closed || f.pos == nil:
		return 0
	case f.compressed != nil:
		return f.size
	case f.hole.waits:
		return max(0, f.hole.off-f.sent)
	}
	return max(0, min(f.size, f.limit)-f.sent)
}

// seek makes off the offset of the next line.
func (f *file) seek(off int64) {
	f.off = off
	f.sent = off

	f.before = nil
	if f.compressed == nil {
		f.before, _ = readBefore(f.src, off) // after a truncation, the next read restarts the file
	}
}

// advance records that size more bytes have been read. b ends at the new offset.
func (f *file) advance(b []byte, size int) {
	f.off += int64(size)
	f.before = append(f.before[:0], b[max(0, len(b)-tailBytes):]...)
}

// explainError returns an error of a file without its path, and with the remedy.
func explainError(err error) string {
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		err = path.Err
	}

	switch {
	case errors.Is(err, fs.ErrPermission):
		return "permission denied: let the user that divvy runs as read it, for instance by its group"
	case errors.Is(err, unix.EMFILE), errors.Is(err, unix.ENFILE):
		return fmt.Sprint(err, ": raise the limit of open files, for instance LimitNOFILE in the systemd unit")
	}
	return err.Error()
}
