// Package pprofdelta validates encoded pprof profiles and computes deltas between them, decoding only the
// fields that it needs. It uses neither the network nor the clock.
//
//	Check   verifies that a stream of any size is a complete profile
//	Differ  computes the increase of counters since the previous profile
//
// Some Go profiles, such as allocations and contention, are cumulative since the start of the
// process, but a server expects the increase since the previous profile. Computing it requires a
// Baseline, which holds the counters of each stack in about 14 bytes. A Baseline is
// machine-independent, so it can be handed over with its target.
//
//	profile k-1 ─► Baseline ─┐
//	profile k   ─────────────┴─► delta of k, Baseline of k
//
// Two stacks are equal if their addresses, functions, lines and labels are. A decreased counter
// means that the process has restarted; the delta then holds the full counters of the new process.
//
// Invariant: the sum of the first baseline and all deltas is the last profile, unless the process
// restarts.
//
// Invariant: for any input, time and memory are bounded by its size.
package pprofdelta

import (
	"errors"

	"google.golang.org/protobuf/encoding/protowire"
)

// Fields of a Profile.
const (
	fieldSampleType    = 1
	fieldSample        = 2
	fieldMapping       = 3
	fieldLocation      = 4
	fieldFunction      = 5
	fieldString        = 6
	fieldDropFrames    = 7
	fieldKeepFrames    = 8
	fieldTime          = 9
	fieldDuration      = 10
	fieldPeriodType    = 11
	fieldComment       = 13
	fieldDefaultSample = 14
	fieldDocURL        = 15
)

// maxItems is the limit for each of samples, locations, functions and strings.
const maxItems = 1 << 19

var (
	errTruncated    = errors.New("not a profile: data is truncated")
	errTooManyItems = errors.New("profile has too many samples, locations, functions or strings")
)

// A field is one protobuf field: a varint or bytes.
type field struct {
	number protowire.Number
	value  uint64 // of a varint
	bytes  []byte // of a message, a string, or packed numbers; nil for other fields
	raw    []byte // with its tag
}

// consumeField parses the first field of b. Fixed-size fields, which profiles do not use, are
// returned without a value.
func consumeField(b []byte) (f field, rest []byte, err error) {
	number, typ, n := protowire.ConsumeTag(b)
	if n < 0 {
		return f, nil, errTruncated
	}

	m := 0
	f.number = number
	switch typ {
	case protowire.VarintType:
		f.value, m = protowire.ConsumeVarint(b[n:])
	case protowire.BytesType:
		f.bytes, m = protowire.ConsumeBytes(b[n:])
	case protowire.Fixed32Type, protowire.Fixed64Type:
		m = protowire.ConsumeFieldValue(number, typ, b[n:])
	default:
		return f, nil, errNotProfile
	}
	if m < 0 {
		return f, nil, errTruncated
	}

	f.raw = b[:n+m]
	return f, b[n+m:], nil
}

// forEachField calls visit for every field of b, and stops at the first error.
func forEachField(b []byte, visit func(f field) error) error {
	for len(b) > 0 {
		f, rest, err := consumeField(b)
		if err == nil {
			err = visit(f)
		}
		if err != nil {
			return err
		}
		b = rest
	}
	return nil
}

// forEachVarint calls visit for every value of a repeated field, which may be packed.
func forEachVarint(f field, visit func(v uint64)) error {
	if f.bytes == nil {
		visit(f.value)
		return nil
	}

	for b := f.bytes; len(b) > 0; {
		v, n := protowire.ConsumeVarint(b)
		if n < 0 {
			return errTruncated
		}
		visit(v)
		b = b[n:]
	}
	return nil
}
