package queue

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

const (
	headerBytes     = 56       // length of a record without its payload
	checksumStart   = 8        // offset of the first byte that the header checksum covers
	maxPayloadBytes = 64 << 20 // Append rejects longer payloads
)

// recordMagic starts each record. Its first byte never occurs in valid UTF-8.
var recordMagic = []byte{0xF5, 'd', 'v', 'q'}

// castagnoli is the table for CRC-32C, which has hardware support.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A recordHeader is a record without its payload. See "Format" in the package comment.
type recordHeader struct {
	seq              uint64
	minTime, maxTime int64  // Unix ms
	order            uint64 // Written and Barrier; see encodeOrder
	crc, length      uint32
	items            uint32
	lane, lanes      uint16
	kind             uint8
}

// size is the length of the whole record in its file.
func (h recordHeader) size() int64 { return headerBytes + int64(h.length) }

// toRecord returns the Record as it was passed to Append.
func (h recordHeader) toRecord(payload []byte) Record {
	written, barrier := decodeOrder(h.order)
	return Record{
		Kind:    h.kind,
		Lane:    h.lane,
		Lanes:   h.lanes,
		Items:   h.items,
		MinTime: h.minTime,
		MaxTime: h.maxTime,
		Payload: payload,
		Written: written,
		Barrier: barrier,
	}
}

const (
	writtenBits   = 42        // enough until the year 2109
	maxBarrierAge = 1<<14 - 2 // ms before Written
)

// encodeOrder packs Written and Barrier into 56 bits.
func encodeOrder(written, barrier int64) uint64 {
	if written <= 0 || written >= 1<<writtenBits {
		return 0
	}

	order := uint64(written)
	if barrier > 0 {
		age := min(max(written-barrier, 0), maxBarrierAge)
		order |= uint64(age+1) << writtenBits
	}
	return order
}

// decodeOrder is the inverse of encodeOrder.
func decodeOrder(order uint64) (written, barrier int64) {
	written = int64(order & (1<<writtenBits - 1))
	if age := int64(order >> writtenBits); age > 0 {
		barrier = written - (age - 1)
	}
	return written, barrier
}

// appendRecord appends the encoding of r to dst, without sequence number and header checksum.
// assignSeqs and writeChecksums add them once the record's position is known.
func appendRecord(dst []byte, r Record) []byte {
	le := binary.LittleEndian
	dst = append(dst, recordMagic...)
	dst = le.AppendUint32(dst, 0) // header checksum
	dst = le.AppendUint32(dst, crc32.Checksum(r.Payload, castagnoli))
	dst = le.AppendUint32(dst, uint32(len(r.Payload)))
	dst = le.AppendUint64(dst, 0) // sequence number
	dst = le.AppendUint64(dst, uint64(r.MinTime))
	dst = le.AppendUint64(dst, uint64(r.MaxTime))
	dst = le.AppendUint32(dst, r.Items)
	dst = le.AppendUint16(dst, r.Lane)
	dst = le.AppendUint16(dst, r.Lanes)
	dst = le.AppendUint64(dst, uint64(r.Kind)|encodeOrder(r.Written, r.Barrier)<<8)
	return append(dst, r.Payload...)
}

// parseHeader reads the header at the start of b, unchecked.
func parseHeader(b []byte) recordHeader {
	le := binary.LittleEndian
	return recordHeader{
		crc:     le.Uint32(b[8:]),
		length:  le.Uint32(b[12:]),
		seq:     le.Uint64(b[16:]),
		minTime: int64(le.Uint64(b[24:])),
		maxTime: int64(le.Uint64(b[32:])),
		items:   le.Uint32(b[40:]),
		lane:    le.Uint16(b[44:]),
		lanes:   le.Uint16(b[46:]),
		kind:    b[48],
		order:   le.Uint64(b[48:]) >> 8,
	}
}

// headerChecksum computes the checksum of the header at the start of b for a record at offset off
// of segment id.
func headerChecksum(b []byte, id uint64, off int64) uint32 {
	salt := (id*0x9E3779B97F4A7C15 ^ uint64(off)) * 0xD6E8FEB86659FD93
	return crc32.Checksum(b[checksumStart:headerBytes], castagnoli) ^ uint32(salt>>32)
}

// headerAt reads the header at the start of b if it is complete and valid.
func headerAt(b []byte, id uint64, off int64) (recordHeader, bool) {
	if len(b) < headerBytes || !bytes.HasPrefix(b, recordMagic) {
		return recordHeader{}, false
	}
	if binary.LittleEndian.Uint32(b[4:]) != headerChecksum(b, id, off) {
		return recordHeader{}, false
	}
	return parseHeader(b), true
}

// findHeader returns the index of the first valid header in b, or -1. b[0] is at offset off of
// segment id.
func findHeader(b []byte, id uint64, off int64) int {
	for i := 0; ; i++ {
		j := bytes.Index(b[i:], recordMagic)
		if j < 0 {
			return -1
		}

		i += j
		if _, ok := headerAt(b[i:], id, off+int64(i)); ok {
			return i
		}
	}
}

// assignSeqs numbers the records in buf from seq on and returns the next number.
func assignSeqs(buf []byte, seq uint64) uint64 {
	for len(buf) > 0 {
		binary.LittleEndian.PutUint64(buf[16:], seq)
		seq++
		buf = buf[parseHeader(buf).size():]
	}
	return seq
}

// writeChecksums sets the header checksums in buf for offset off of segment id. It changes no other
// bytes, and readers of records in memory ignore the checksums.
func writeChecksums(buf []byte, id uint64, off int64) {
	for len(buf) > 0 {
		binary.LittleEndian.PutUint32(buf[4:], headerChecksum(buf, id, off))
		n := parseHeader(buf).size()
		buf = buf[n:]
		off += n
	}
}

// encodedBytes returns the length of recs in a file.
func encodedBytes(recs []Record) (int, error) {
	n := 0
	for _, r := range recs {
		if len(r.Payload) > maxPayloadBytes {
			return 0, fmt.Errorf("append record of %d bytes: at most %d are allowed", len(r.Payload), maxPayloadBytes)
		}
		n += headerBytes + len(r.Payload)
	}
	return n, nil
}
