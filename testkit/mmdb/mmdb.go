// Package mmdb builds small databases in MaxMind's format, for tests of stage.geoip.
package mmdb

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"
)

// Build returns a database with one record for all IPv4 addresses that begin with firstByte. The
// record may contain string, float64, uint16, uint32, []any and map[string]any.
//
//	tree of bits | 16 zeros | record | marker | metadata
//
// Each tree node has two 24-bit numbers. A number below the node count is the next node, the node
// count means "not found", and a larger number is an offset after the tree.
func Build(firstByte byte, record any) []byte {
	const nodes, separatorBytes = 8, 16

	var out []byte
	for i := range nodes {
		next := uint32(i + 1)
		if next == nodes {
			next += separatorBytes
		}

		children := [2]uint32{nodes, nodes}
		bit := (firstByte >> (nodes - 1 - i)) & 1
		children[bit] = next
		for _, n := range children {
			out = append(out, byte(n>>16), byte(n>>8), byte(n))
		}
	}

	out = append(out, make([]byte, separatorBytes)...)
	out = appendValue(out, record)

	out = append(out, "\xab\xcd\xefMaxMind.com"...)
	return appendValue(out, map[string]any{
		"node_count":                  uint32(nodes),
		"record_size":                 uint16(24),
		"ip_version":                  uint16(4),
		"database_type":               "Test",
		"binary_format_major_version": uint16(2),
		"binary_format_minor_version": uint16(0),
		"build_epoch":                 uint32(1),
	})
}

// appendValue appends the type, size and content of v.
func appendValue(dst []byte, v any) []byte {
	switch v := v.(type) {
	case string:
		return append(appendHeader(dst, 2, len(v)), v...)
	case float64:
		return binary.BigEndian.AppendUint64(appendHeader(dst, 3, 8), math.Float64bits(v))
	case uint16:
		return binary.BigEndian.AppendUint16(appendHeader(dst, 5, 2), v)
	case uint32:
		return binary.BigEndian.AppendUint32(appendHeader(dst, 6, 4), v)
	case []any:
		dst = appendHeader(dst, 11, len(v))
		for _, element := range v {
			dst = appendValue(dst, element)
		}
	case map[string]any:
		dst = appendHeader(dst, 7, len(v))
		for _, name := range slices.Sorted(maps.Keys(v)) {
			dst = appendValue(dst, name)
			dst = appendValue(dst, v[name])
		}
	}
	return dst
}

// appendHeader appends the number of a type and the size of a value.
func appendHeader(dst []byte, typeNumber, size int) []byte {
	if typeNumber > 7 {
		return append(dst, byte(size), byte(typeNumber-7))
	}

	dst = append(dst, byte(typeNumber<<5|min(size, 29)))
	if size >= 29 {
		dst = append(dst, byte(size-29))
	}
	return dst
}
