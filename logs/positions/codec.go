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
// Records depend on earlier ones, so the first invalid one ends the file.
type binaryCodec struct{}

func (binaryCodec) fileHeader() string { return "divvy positions of files 1\n" }

func (binaryCodec) appendRecord(b, record []byte) []byte {
	b = binary.LittleEndian.AppendUint32(b, uint32(len(record)))
	b = binary.LittleEndian.AppendUint32(b, crc32.Checksum(record, castagnoli))
	return append(b, record...)
}

func (c binaryCodec) splitRecords(content []byte) (records [][]byte, complete bool) {
	rest, valid := bytes.CutPrefix(content, []byte(c.fileHeader()))
	for valid && len(rest) >= 8 {
		size := int64(binary.LittleEndian.Uint32(rest))
		sum := binary.LittleEndian.Uint32(rest[4:])
		if size == 0 || size > int64(len(rest)-8) {
			break
		}

		record := rest[8 : 8+size]
		if crc32.Checksum(record, castagnoli) != sum {
			break
		}
		records = append(records, record)
		rest = rest[8+size:]
	}
	return records, len(rest) == 0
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
