package shard

import (
	"math"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// wordBytes is the step in which descriptors are compared, with one instruction for each.
const wordBytes = 8

// appendDescriptor appends the descriptor of a group in a state. Consecutive groups differ in few
// labels, and whole descriptors would be half of a state.
func appendDescriptor(b []byte, text, previous string) []byte {
	prefix := measurePrefix(text, previous)
	rest := text[prefix:]
	suffix := measureSuffix(rest, previous)

	b = append(b, byte(prefix), byte(suffix))
	return wire.AppendString(b, rest[:len(rest)-suffix])
}

// measurePrefix returns the length of a common prefix of whole words. It fits in a byte.
func measurePrefix(a, b string) (n int) {
	limit := min(len(a), len(b), math.MaxUint8)
	for n+wordBytes <= limit && a[n:][:wordBytes] == b[n:][:wordBytes] {
		n += wordBytes
	}
	return n
}

// measureSuffix is like measurePrefix for a suffix.
func measureSuffix(a, b string) (n int) {
	limit := min(len(a), len(b), math.MaxUint8)
	for n+wordBytes <= limit && a[len(a)-n-wordBytes:][:wordBytes] == b[len(b)-n-wordBytes:][:wordBytes] {
		n += wordBytes
	}
	return n
}

// decodeDescriptor reads the result of appendDescriptor.
func decodeDescriptor(d *wire.Decoder, previous string) string {
	prefix := int(d.Byte())
	suffix := int(d.Byte())
	if max(prefix, suffix) > len(previous) {
		d.Fail()
		return ""
	}
	return previous[:prefix] + string(d.Bytes()) + previous[len(previous)-suffix:]
}
