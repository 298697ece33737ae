package queue

import (
	"encoding/binary"
	"hash/crc32"
)

const (
	cursorMagic = "divvycur"
	slotBytes   = 28   // length of a slot
	slotStride  = 4096 // distance between the slots, so that they never share a sector
)

// A cursor is a persisted watermark: all records with a lower sequence number are acked. The slot
// with the higher generation is current.
type cursor struct {
	generation uint64
	watermark  uint64
}

// decodeCursor reads the two slots of a cursor file. If neither is valid, it returns false and the
// zero cursor, which is the start of the queue.
func decodeCursor(b []byte) (c cursor, ok bool) {
	for _, off := range []int{0, slotStride} {
		slot, valid := decodeSlot(b, off)
		isNewest := !ok || slot.generation > c.generation
		if valid && isNewest {
			c, ok = slot, true
		}
	}
	return c, ok
}

// decodeSlot reads the slot at off.
func decodeSlot(b []byte, off int) (cursor, bool) {
	if len(b) < off+slotBytes {
		return cursor{}, false
	}
	b = b[off : off+slotBytes]

	le := binary.LittleEndian
	if string(b[:8]) != cursorMagic || le.Uint32(b[24:]) != crc32.Checksum(b[:24], castagnoli) {
		return cursor{}, false
	}
	return cursor{generation: le.Uint64(b[8:]), watermark: le.Uint64(b[16:])}, true
}

// encode returns c as a slot.
func (c cursor) encode() []byte {
	le := binary.LittleEndian
	b := append(make([]byte, 0, slotBytes), cursorMagic...)
	b = le.AppendUint64(b, c.generation)
	b = le.AppendUint64(b, c.watermark)
	return le.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// offset returns the file offset of the slot for c. Successive generations alternate between the
// slots.
func (c cursor) offset() int64 { return int64(c.generation%2) * slotStride }
