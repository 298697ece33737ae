package journal

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
)

// An id is one of systemd's 128-bit identifiers.
type id [16]byte

// String returns the id as systemd writes it.
func (i id) String() string { return hex.EncodeToString(i[:]) }

// parseID reads 32 hexadecimal digits.
func parseID(text string) (id, error) {
	var i id
	if len(text) != 2*len(i) {
		return id{}, fmt.Errorf("read ID %q: want 32 hexadecimal digits", text)
	}
	if _, err := hex.Decode(i[:], []byte(text)); err != nil {
		return id{}, fmt.Errorf("read ID %q: %w", text, err)
	}
	return i, nil
}

// An entryCursor says which entry is meant, and how it stands to others.
type entryCursor struct {
	source    id     // who counts the entries: the seqnum_id of files
	number    uint64 // counted by source, from 1
	boot      id
	monotonic uint64 // µs since boot
	time      uint64 // Unix µs
	hash      uint64 // of the fields
}

// String returns the cursor that journalctl prints and takes for the entry.
func (p entryCursor) String() string {
	return fmt.Sprintf("s=%v;i=%x;b=%v;m=%x;t=%x;x=%x", p.source, p.number, p.boot, p.monotonic, p.time, p.hash)
}

// parseCursor reads what String and journalctl write. Parts that it does not know are
// ignored, as systemd does.
func parseCursor(text string) (entryCursor, error) {
	var p entryCursor
	var missing = map[string]bool{"s": true, "i": true, "b": true, "m": true, "t": true}
	for part := range strings.SplitSeq(text, ";") {
		key, value, _ := strings.Cut(part, "=")
		var err error
		switch key {
		case "s":
			p.source, err = parseID(value)
		case "b":
			p.boot, err = parseID(value)
		case "i":
			p.number, err = strconv.ParseUint(value, 16, 64)
		case "m":
			p.monotonic, err = strconv.ParseUint(value, 16, 64)
		case "t":
			p.time, err = strconv.ParseUint(value, 16, 64)
		case "x":
			p.hash, err = strconv.ParseUint(value, 16, 64)
		}
		if err != nil {
			return entryCursor{}, fmt.Errorf("read cursor %q: %w", text, err)
		}
		delete(missing, key)
	}
	if len(missing) > 0 {
		return entryCursor{}, fmt.Errorf("read cursor %q: it is not complete", text)
	}
	return p, nil
}

// compareCursors orders entries as journalctl does: by number if one source counted both, by the
// clock of the boot that they share, or else by the time of day. Equal are only copies.
func compareCursors(a, b entryCursor) int {
	if a.source == b.source && a.number != b.number {
		return cmp.Compare(a.number, b.number)
	}
	if a.boot == b.boot && a.monotonic != b.monotonic {
		return cmp.Compare(a.monotonic, b.monotonic)
	}
	return cmp.Or(cmp.Compare(a.time, b.time), cmp.Compare(a.hash, b.hash))
}

// isAfter reports whether p was written after last, of the same source.
//
// After a power cut journald may have forgotten the newest numbers and give them out
// again. They then belong to another boot and a later time.
func (p entryCursor) isAfter(last entryCursor) bool {
	return p.number > last.number || p.boot != last.boot && p.time > last.time
}
