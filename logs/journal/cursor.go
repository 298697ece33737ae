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

// An entryCursor identifies an entry and orders it relative to others.
type entryCursor struct {
	source    id     // the seqnum_id of its file
	number    uint64 // sequence number within source, from 1
	boot      id
	monotonic uint64 // µs since boot
	time      uint64 // Unix µs
	hash      uint64 // of the fields
}

// String returns the cursor in the format of journalctl.
func (c entryCursor) String() string {
	return fmt.Sprintf("s=%v;i=%x;b=%v;m=%x;t=%x;x=%x", c.source, c.number, c.boot, c.monotonic, c.time, c.hash)
}

// parseCursor parses the output of String and journalctl. Like systemd, it ignores unknown parts.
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

// compareCursors orders entries as journalctl does: by number within a source, by monotonic time
// within a boot, and otherwise by wall-clock time. Only copies are equal.
func compareCursors(a, b entryCursor) int {
	if a.source == b.source && a.number != b.number {
		return cmp.Compare(a.number, b.number)
	}
	if a.boot == b.boot && a.monotonic != b.monotonic {
		return cmp.Compare(a.monotonic, b.monotonic)
	}
	return cmp.Or(cmp.Compare(a.time, b.time), cmp.Compare(a.hash, b.hash))
}

// isAfter reports whether c was written after last, of the same source.
//
// After a power cut journald may lose the newest numbers and reuse them. They then belong to
// another boot and a later time.
func (c entryCursor) isAfter(last entryCursor) bool {
	isOfLaterBoot := c.boot != last.boot && c.time > last.time
	return c.number > last.number || isOfLaterBoot
}
