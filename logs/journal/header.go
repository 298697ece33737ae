package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
)

// The format is described at https://systemd.io/JOURNAL_FILE_FORMAT/. Numbers are
// little-endian, offsets count from the beginning of the file. A file begins with
//
//	 0 "LPKSHHRH"            88 header size           160 number of the last entry
//	 8 compatible flags      96 size of the rest      168 number of the first entry
//	12 incompatible flags   104 hash tables …         176 first entry array
//	16 state                136 last object           184 time of the first entry
//	24 file ID              144 count of objects      192 time of the last entry
//	72 source               152 count of entries      200 …
//
// and continues with objects, each aligned to 8 bytes:
//
//	| type 1 | flags 1 | 0 6 | size 8 | … |
//
//	entry        16 number, time, monotonic, boot 16, hash; 64 for each field: offset, hash
//	entry array  16 next array; 24 for each entry: offset
//	data         16 hash, three links, two counts; 64 NAME=value, maybe compressed
//
// In compact files the lists hold offsets of 4 bytes without a hash, and the text of data
// begins at 72.
const (
	headerSize = 208 // of the oldest files, and as much as is read
	objectHead = 16

	typeData       = 1
	typeEntry      = 3
	typeEntryArray = 6

	entryFields = 64 // where the list of fields begins
	arrayItems  = 24 // where the list of entries begins
	dataText    = 64 // where the text begins
	compactText = 72
)

// The incompatible flags: features that a reader must support.
const (
	flagXZ uint32 = 1 << iota
	flagLZ4
	flagKeyedHash
	flagZstd
	flagCompact

	flagsKnown = flagXZ | flagLZ4 | flagKeyedHash | flagZstd | flagCompact
)

// stateArchived is the state of a file that is no longer written.
const stateArchived = 2

// A header is the decoded start of a journal file.
type header struct {
	compact  bool
	archived bool
	file     id
	source   id     // seqnum_id
	objects  uint64 // offset of the first object
	end      uint64 // of the used space
	entries  uint64 // count
	last     uint64 // number of the last entry; it may not be complete yet
	array    uint64 // offset of the first entry array; 0: there are no entries
}

// errNotJournal means that a file has no valid journal header. A new file may not have one yet.
var errNotJournal = errors.New("it is not a journal file")

// parseHeader reads the first headerSize bytes of a file.
func parseHeader(b []byte) (header, error) {
	if len(b) < headerSize || string(b[:8]) != "LPKSHHRH" {
		return header{}, errNotJournal
	}

	flags := binary.LittleEndian.Uint32(b[12:])
	if unknown := flags &^ flagsKnown; unknown != 0 {
		return header{}, fmt.Errorf("its format is newer than this version of divvy (flags %#x)", unknown)
	}

	u64 := func(at int) uint64 { return binary.LittleEndian.Uint64(b[at:]) }
	h := header{
		compact:  flags&flagCompact != 0,
		archived: b[16] == stateArchived,
		file:     id(b[24:40]),
		source:   id(b[72:88]),
		objects:  u64(88),
		entries:  u64(152),
		last:     u64(160),
		array:    u64(176),
	}

	rest := u64(96)
	if h.objects < headerSize || h.objects > math.MaxInt32 || rest > math.MaxInt64/2 {
		return header{}, errNotJournal
	}
	h.end = h.objects + rest
	return h, nil
}
