package tail

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"sync"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/logs"
)

// An inode identifies a file on this machine while the file exists.
type inode struct{ dev, ino uint64 }

// The bytes by which content is recognized: at its start, and before the offset.
const (
	headBytes = 1024
	tailBytes = 256
)

// A position records how far some content has been delivered, and how to recognise that content.
type position struct {
	key      uint64 // in the store; later content has a higher one
	originID uint64 // the logs.Origin.ID of its lines
	id       inode  // of the file that has the content; zero: unknown
	path     string // of its log
	off      int64  // of the first line that has not been delivered

	head     uint64 // hash of the first headSize bytes
	headSize int    // at most headBytes
	tail     uint64 // hash of the last tailBytes before off

	at      int64 // Unix ns; its file is older, and lines from before that time have been read
	final   bool  // the file has been read to its end, and is no longer written
	isMoved bool  // it had another path before

	// After a truncation these fields keep the state of the reader, which is beyond off while a
	// stage holds lines.
	read   int64
	origin *logs.Origin

	pathSaved bool // path and originID have been saved
	unsaved   bool // changed since the last save
}

// isEmpty reports whether p belongs to an empty file, and so cannot identify any content.
func (p *position) isEmpty() bool { return p.off == 0 && p.headSize == 0 }

// extendHead hashes the first bytes of r, up to limit, and reports whether they are more than
// before. It leaves out zeros that may be filled in later.
func (p *position) extendHead(r io.ReaderAt, limit int64) bool {
	size := int(min(headBytes, limit))
	if size <= p.headSize {
		return false
	}

	b := make([]byte, size)
	n, _ := r.ReadAt(b, 0)
	head, _, _ := bytes.Cut(b[:n], make([]byte, minHoleUnits))
	head = bytes.TrimRight(head, "\x00")
	if len(head) <= p.headSize {
		return false
	}

	p.head = xxhash.Sum64(head)
	p.headSize = len(head)
	return true
}

var headBuffers = sync.Pool{New: func() any { return new([headBytes]byte) }}

// matchesHead reports whether r begins with the content of p.
func (p *position) matchesHead(r io.ReaderAt) bool {
	if p.headSize == 0 {
		return true
	}

	buf := headBuffers.Get().(*[headBytes]byte)
	defer headBuffers.Put(buf)
	n, _ := r.ReadAt(buf[:p.headSize], 0)
	return n == p.headSize && xxhash.Sum64(buf[:n]) == p.head
}

// matches reports whether r has the content of p at its start and before the offset.
func (p *position) matches(r io.ReaderAt) bool {
	if p.off == 0 {
		return p.matchesHead(r)
	}
	before, err := readBefore(r, p.off)
	return err == nil && xxhash.Sum64(before) == p.tail && p.matchesHead(r)
}

// readBefore returns the last tailBytes before off, or all if there are fewer.
func readBefore(r io.ReaderAt, off int64) ([]byte, error) {
	b := make([]byte, min(tailBytes, off))
	n, err := r.ReadAt(b, off-int64(len(b)))
	if n == len(b) {
		return b, nil
	}

	if err == nil || errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return nil, err
}

// A record of the store is one position. Up to 0.6.0 it is a sequence of them:
//
//	| key | flags | device | inode | off | head | headSize | tail | at | path | name |
//
// Numbers are varints; hashes and the name (originID) are little-endian uint64. The length-prefixed
// path and the name are present if their flags are set. A position replaces an earlier one with the
// same key.
const (
	hasPath = 1 << iota
	isFinal
	isDropped
	hasName
	isMoved // version 0.2.0 ignores it
)

func appendPosition(b []byte, p *position, dropped bool) []byte {
	flags := byte(0)
	if !p.pathSaved {
		flags |= hasPath | hasName
	}
	if p.final {
		flags |= isFinal
	}
	if p.isMoved {
		flags |= isMoved
	}
	if dropped {
		flags |= isDropped
	}

	b = append(binary.AppendUvarint(b, p.key), flags)
	for _, n := range [...]uint64{p.id.dev, p.id.ino, uint64(p.off)} {
		b = binary.AppendUvarint(b, n)
	}
	b = binary.LittleEndian.AppendUint64(b, p.head)
	b = binary.AppendUvarint(b, uint64(p.headSize))
	b = binary.LittleEndian.AppendUint64(b, p.tail)
	b = binary.AppendUvarint(b, uint64(p.at))

	if flags&hasPath != 0 {
		b = binary.AppendUvarint(b, uint64(len(p.path)))
		b = append(b, p.path...)
		b = binary.LittleEndian.AppendUint64(b, p.originID)
	}
	return b
}

// A decoder reads fields until one is incomplete.
type decoder struct {
	b       []byte
	invalid bool
}

func (d *decoder) readVarint() uint64 {
	n, size := binary.Uvarint(d.b)
	if size <= 0 {
		d.invalid = true
		return 0
	}
	d.b = d.b[size:]
	return n
}

func (d *decoder) readBytes(n uint64) []byte {
	if d.invalid || n > uint64(len(d.b)) {
		d.invalid = true
		return make([]byte, 8)
	}
	b := d.b[:n]
	d.b = d.b[n:]
	return b
}

// decodeRecord applies a record to byKey, and reports whether it is valid.
func decodeRecord(record []byte, byKey map[uint64]*position) bool {
	d := decoder{b: record}
	for len(d.b) > 0 {
		p := &position{key: d.readVarint(), pathSaved: true}
		flags := d.readBytes(1)[0]
		p.id = inode{dev: d.readVarint(), ino: d.readVarint()}
		p.off = int64(d.readVarint())
		p.head = binary.LittleEndian.Uint64(d.readBytes(8))
		p.headSize = int(d.readVarint())
		p.tail = binary.LittleEndian.Uint64(d.readBytes(8))
		p.at = int64(d.readVarint())
		p.final = flags&isFinal != 0
		p.isMoved = flags&isMoved != 0

		if flags&hasPath != 0 {
			p.path = string(d.readBytes(d.readVarint()))
			p.originID = rand.Uint64()
		} else if old := byKey[p.key]; old != nil {
			p.path = old.path
			p.originID = old.originID
		}
		if flags&hasName != 0 {
			p.originID = binary.LittleEndian.Uint64(d.readBytes(8))
		}

		isInRange := p.off >= 0 && p.headSize >= 0 && p.headSize <= headBytes
		if d.invalid || !isInRange || p.path == "" {
			return false
		}

		byKey[p.key] = p
		if flags&isDropped != 0 {
			delete(byKey, p.key)
		}
	}
	return true
}
