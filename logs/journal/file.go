package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sort"
)

const (
	maxField  = 1 << 20  // bytes of a field that are read; the rest is cut off
	maxTexts  = 32 << 20 // bytes that are read for all fields of an entry
	maxEntry  = 64 << 10 // bytes of an entry: its list of fields
	nearBytes = 64 << 10
	farBytes  = 4 << 10
)

// A file iterates over the entries of one journal file. Each call of nextEntry loads one into
// cursor and fields. It is not safe for concurrent use.
type file struct {
	src    io.ReaderAt
	header header

	// Each entry follows the data objects that it introduced, and near buffers that region. far
	// buffers older data objects, which many entries share.
	near, far, arrays readWindow
	longBuf           []byte // for a field that fits no window
	decompressor      decompressor

	// The next entry is listed at index in the entry array at arrayOffset, whose capacity is slots.
	// seen counts the entries before it.
	arrayOffset uint64
	slots       uint64
	index, seen uint64

	cursor     entryCursor // of the loaded entry
	fields     []uint64    // offsets of its data
	offset     uint64      // of the entry
	prevOffset uint64      // of the previous entry; data after that is new
	fieldBytes int         // bytes that were read for its fields

	after func(entryCursor) bool // entries are skipped until it returns true; nil: none are

	damaged int // unreadable entries; the caller resets the count
}

// openFile reads the header of a journal file.
func openFile(src io.ReaderAt) (*file, error) {
	f := &file{src: src}
	return f, f.readHeader()
}

// readHeader reloads the header. The entries that it counts are complete, and available to
// nextEntry.
func (f *file) readHeader() error {
	var b [headerSize]byte
	n, err := f.src.ReadAt(b[:], 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}

	h, err := parseHeader(b[:n])
	if err != nil {
		return err
	}

	f.header = h
	f.near.reset()
	f.far.reset()
	f.arrays.reset()
	return nil
}

// nextEntry loads the next entry, and returns false if there is none yet.
func (f *file) nextEntry() bool {
	for {
		offset := f.nextOffset()
		if offset == 0 {
			if f.seen == f.header.entries {
				f.after = nil // later entries are new, regardless of their time
			}
			return false
		}

		if offset <= f.offset || !f.loadEntry(offset) {
			f.damaged++
			continue
		}
		if f.after != nil && !f.after(f.cursor) {
			continue
		}

		f.after = nil
		return true
	}
}

// seek moves to the first entry for which after is true. after should be roughly monotonic: false
// for earlier entries, and true for later ones.
func (f *file) seek(after func(entryCursor) bool) {
	f.arrayOffset = 0
	f.slots = 0
	f.index = 0
	f.seen = 0
	f.offset = 0
	f.after = after

	cursorAt := func(i uint64) (entryCursor, bool) {
		offset, ok := f.readSlot(i)
		if !ok {
			return f.cursor, false
		}
		_, ok = f.readEntryHeader(offset)
		return f.cursor, ok
	}

	for f.seen < f.header.entries && f.nextArray() {
		n := min(f.slots, f.header.entries-f.seen)
		if n > 0 {
			if last, ok := cursorAt(n - 1); ok && !after(last) {
				f.index = n
				f.seen += n
				continue
			}
		}

		i := uint64(sort.Search(int(n), func(i int) bool {
			p, ok := cursorAt(uint64(i))
			return !ok || after(p)
		}))
		f.index = i
		f.seen += i
		return
	}
}

// nextOffset returns the offset of the next entry and moves past it; 0 if there is none.
func (f *file) nextOffset() uint64 {
	for f.seen < f.header.entries {
		if f.index == f.slots {
			if !f.nextArray() {
				return 0
			}
			continue
		}

		offset, ok := f.readSlot(f.index)
		if !ok || offset == 0 {
			return 0
		}

		f.index++
		f.seen++
		return offset
	}
	return 0
}

// nextArray moves to the next entry array. If there is none, it returns false without moving.
func (f *file) nextArray() bool {
	next := f.header.array
	if f.arrayOffset != 0 {
		b := f.readBytes(&f.arrays, f.arrayOffset, arrayItems, farBytes)
		if b == nil {
			return false
		}
		next = binary.LittleEndian.Uint64(b[objectHead:])
	}
	if next <= f.arrayOffset {
		return false
	}

	b, size := f.readObject(&f.arrays, next, typeEntryArray, arrayItems)
	if b == nil {
		return false
	}

	f.arrayOffset = next
	f.slots = (size - arrayItems) / f.itemSize(8)
	f.index = 0
	return true
}

// itemSize returns the size of an item that compact files store in 4 bytes.
func (f *file) itemSize(regular uint64) uint64 {
	if f.header.compact {
		return 4
	}
	return regular
}

// readSlot returns the entry offset at an index of the current array.
func (f *file) readSlot(i uint64) (uint64, bool) {
	w := f.itemSize(8)
	b := f.readBytes(&f.arrays, f.arrayOffset+arrayItems+i*w, int(w), farBytes)
	if b == nil {
		return 0, false
	}
	return f.decodeOffset(b), true
}

// decodeOffset reads the offset at the beginning of an item.
func (f *file) decodeOffset(b []byte) uint64 {
	if f.header.compact {
		return uint64(binary.LittleEndian.Uint32(b))
	}
	return binary.LittleEndian.Uint64(b)
}

// loadEntry reads the entry at an offset, with the offsets of its fields.
func (f *file) loadEntry(offset uint64) bool {
	size, ok := f.readEntryHeader(offset)
	if !ok {
		return false
	}

	b := f.readBytes(&f.near, offset, int(size), nearBytes)
	if b == nil {
		return false
	}

	w := int(f.itemSize(16))
	f.fields = f.fields[:0]
	for b = b[entryFields:]; len(b) >= w; b = b[w:] {
		f.fields = append(f.fields, f.decodeOffset(b))
	}

	f.prevOffset = f.offset
	f.offset = offset
	f.fieldBytes = 0
	return true
}

// readEntryHeader reads the cursor of the entry at an offset, and returns the entry's size.
func (f *file) readEntryHeader(offset uint64) (uint64, bool) {
	b, size := f.readObject(f.pickWindow(offset, entryFields), offset, typeEntry, entryFields)
	if b == nil || size > maxEntry {
		return 0, false
	}

	u64 := func(at int) uint64 { return binary.LittleEndian.Uint64(b[at:]) }
	f.cursor = entryCursor{
		source:    f.header.source,
		number:    u64(16),
		time:      u64(24),
		monotonic: u64(32),
		boot:      id(b[40:56]),
		hash:      u64(56),
	}
	return size, true
}

// pickWindow returns the window for an offset. near only moves forward.
func (f *file) pickWindow(offset uint64, n int) *readWindow {
	if len(f.near.buf) == 0 || offset >= f.near.at+uint64(len(f.near.buf)) || f.near.get(offset, n) != nil {
		return &f.near
	}
	return &f.far
}

// readObject returns the first n bytes of an object and its size, or nil if there is no complete
// object of this type.
func (f *file) readObject(w *readWindow, offset uint64, kind byte, n int) ([]byte, uint64) {
	if offset%8 != 0 || offset < f.header.objects {
		return nil, 0
	}

	fill := farBytes
	if w == &f.near {
		fill = nearBytes
	}
	b := f.readBytes(w, offset, n, fill)
	if b == nil || b[0] != kind {
		return nil, 0
	}

	size := binary.LittleEndian.Uint64(b[8:])
	if size < uint64(n) || size > f.header.end-offset {
		return nil, 0
	}
	return b, size
}

// readBytes returns n bytes through a window, refilling it with up to fill bytes if necessary. The
// result is valid until the next read through that window. It is nil beyond the end of the file.
func (f *file) readBytes(w *readWindow, offset uint64, n, fill int) []byte {
	if b := w.get(offset, n); b != nil {
		return b
	}
	if offset > f.header.end || uint64(n) > f.header.end-offset {
		return nil
	}

	from := offset
	if w == &f.near && offset > f.offset && offset-f.offset < nearBytes/2 {
		from = max(f.offset, f.header.objects) // the data of an entry precedes it
	}
	size := min(max(uint64(fill), offset-from+uint64(n)), f.header.end-from)
	if err := w.fillFrom(f.src, from, int(size)); err != nil {
		return nil
	}
	return w.get(offset, n)
}

// readField returns the text NAME=value of the data object at an offset, and whether it was
// truncated. The text is valid until the next call.
func (f *file) readField(offset uint64) (text []byte, cut bool, err error) {
	head := dataText
	if f.header.compact {
		head = compactText
	}

	w := f.pickWindow(offset, head)
	b, size := f.readObject(w, offset, typeData, head)
	if b == nil {
		return nil, false, fmt.Errorf("read field at %d: no data object", offset)
	}

	flags := b[1] & (objectXZ | objectLZ4 | objectZstd)
	n := size - uint64(head)
	switch limit := uint64(maxField); flags {
	case 0:
		cut = n > limit
		n = min(n, limit)
	case objectLZ4:
		n = min(n, maxLZ4)
	default:
		n = min(n, 2*limit) // more than enough for the beginning
	}

	f.fieldBytes += int(n)
	if f.fieldBytes > maxTexts {
		return nil, false, fmt.Errorf("read field at %d: its entry is too long", offset)
	}

	text = w.get(offset+uint64(head), int(n))
	if text == nil {
		if text, err = f.readUnbuffered(offset+uint64(head), int(n)); err != nil {
			return nil, false, err
		}
	}

	if flags != 0 {
		text, cut, err = f.decompressor.decompress(flags, text, maxField)
		f.fieldBytes += len(text)
	}
	return text, cut, err
}

// readUnbuffered reads a range that is not fully in a window.
func (f *file) readUnbuffered(offset uint64, n int) ([]byte, error) {
	if cap(f.longBuf) < n {
		f.longBuf = make([]byte, n)
	}
	f.longBuf = f.longBuf[:n]

	if _, err := f.src.ReadAt(f.longBuf, int64(offset)); err != nil {
		return nil, fmt.Errorf("read field at %d: %w", offset, err)
	}
	return f.longBuf, nil
}

// releaseBuffers frees buffers that a long field has enlarged.
func (f *file) releaseBuffers() {
	if cap(f.longBuf) > nearBytes {
		f.longBuf = nil
	}
	if cap(f.decompressor.out) > nearBytes {
		f.decompressor.out = nil
	}
}
