package positions

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strconv"
)

// A codec frames the records of a Log.
type codec interface {
	fileHeader() string
	appendRecord(b, record []byte) []byte
	// splitRecords returns the valid records of a file, and whether the whole file is valid.
	splitRecords(content []byte) (records [][]byte, complete bool)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// A binaryCodec writes a header and then records, little-endian:
//
//	| length uint32 | CRC-32C of the record uint32 | record |
//
// After invalid bytes, reading continues at the next record whose checksum is valid.
type binaryCodec struct{}

func (binaryCodec) fileHeader() string { return "divvy positions of files 1\n" }

func (binaryCodec) appendRecord(b, record []byte) []byte {
	b = binary.LittleEndian.AppendUint32(b, uint32(len(record)))
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(record, castagnoli))
	return append(b, record...)
}

// maxResyncBytes limits the records that are tried after invalid bytes, and so the cost of each attempt. It
// exceeds a position with the longest path.
const maxResyncBytes = 8 << 10

func (c binaryCodec) splitRecords(content []byte) (records [][]byte, complete bool) {
	rest, complete := bytes.CutPrefix(content, []byte(c.fileHeader()))
	isAligned := complete
	for len(rest) > 8 {
		size := int64(binary.LittleEndian.Uint32(rest))
		sum := binary.LittleEndian.Uint32(rest[4:])

		fits := size > 0 && size <= int64(len(rest)-8)
		isPlausible := isAligned || size <= maxResyncBytes
		isAligned = fits && isPlausible && crc32.Checksum(rest[8:8+size], castagnoli) == sum
		if !isAligned {
			complete = false
			rest = rest[1:]
			continue
		}

		records = append(records, rest[8:8+size])
		rest = rest[8+size:]
	}
	return records, complete && len(rest) == 0
}

// A lineCodec writes each record as a line:
//
//	CRC-32 of the record in hex, a space, the record
//
// Each record is a snapshot, so invalid lines are skipped.
type lineCodec struct{}

func (lineCodec) fileHeader() string { return "" }

func (lineCodec) appendRecord(b, record []byte) []byte {
	return fmt.Appendf(b, "%08x %s\n", crc32.ChecksumIEEE(record), record)
}

func (lineCodec) splitRecords(content []byte) (records [][]byte, complete bool) {
	complete = len(content) > 0
	for line := range bytes.Lines(content) {
		line, ended := bytes.CutSuffix(line, []byte("\n"))
		hex, record, _ := bytes.Cut(line, []byte(" "))
		sum, err := strconv.ParseUint(string(hex), 16, 32)

		if ended && err == nil && uint32(sum) == crc32.ChecksumIEEE(record) {
			records = append(records, record)
		} else {
			complete = false
		}
	}
	return records, complete
}
