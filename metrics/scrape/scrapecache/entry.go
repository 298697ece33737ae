package scrapecache

import (
	"math/bits"

	"github.com/divvy-collector/divvy/telemetry"
)

// An entry caches one line of a target's last page. It contains no pointers, so the garbage
// collector does not scan entries.
type entry struct {
	hash     uint64           // of the series text, or of the whole line if meta
	handle   telemetry.Handle // of the series in the sink; one reference
	size     uint32           // bytes that were hashed
	checksum uint16           // see computeChecksum
	flags    entryFlags
	drop     uint8 // see dropTable; not covered by the checksum
}

type entryFlags uint8

const (
	// meta marks a line without a sample: a comment, TYPE, HELP or blank line.
	meta entryFlags = 1 << iota
	isType
	isHelp
	isEnd // "# EOF"

	// tracked marks a series that gets a staleness marker when it ends: its
	// last sample was appended and had no timestamp of its own.
	tracked

	// alias marks a duplicate series: an earlier entry has the same handle.
	alias

	// limited marks a series beyond Limits.Series. Its handle is Dropped.
	limited
)

func (e *entry) hasText(hash uint64, size int) bool {
	return e.hash == hash && int(e.size) == size
}

// computeChecksum returns the checksum of e, which is not zero for a zeroed entry. It runs for
// every entry in every scrape, so it uses a single multiplication: a bit flip anywhere changes the
// upper 16 bits of the product.
func (e *entry) computeChecksum() uint16 {
	const odd = 0x9E3779B97F4A7C15 // 2^64 divided by the golden ratio
	x := e.hash ^ bits.RotateLeft64(uint64(e.handle), 40) ^ uint64(e.size)<<20 ^ uint64(e.flags)<<52
	return ^uint16(x * odd >> 48)
}

// isIntact reports whether e matches its checksum.
func (e *entry) isIntact() bool { return e.checksum == e.computeChecksum() }

// setFlags replaces the flags and updates the checksum.
func (e *entry) setFlags(f entryFlags) {
	e.flags = f
	e.checksum = e.computeChecksum()
}
