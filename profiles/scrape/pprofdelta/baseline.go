package pprofdelta

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// A Baseline holds the counters of one profile, by stack. It is created by a Differ, is immutable,
// and has the same encoding on every node:
//
//	version 1 | counters per stack | time of the profile, Unix ns, 8 bytes | stack …
//	stack = hash, 8 bytes | counters, varints
//
// An empty Baseline means that there is no previous profile.
type Baseline []byte

const (
	baselineVersion    = 1
	baselineHeaderSize = 10
)

// ParseBaseline validates a Baseline received from another node.
func ParseBaseline(b []byte) (Baseline, error) {
	if len(b) == 0 {
		return nil, nil
	}

	hasHeader := len(b) >= baselineHeaderSize && b[0] == baselineVersion
	if !hasHeader || b[1] == 0 || b[1] > maxTypes {
		return nil, errors.New("baseline has an unknown version")
	}
	if err := Baseline(b).forEachStack(func(uint64, []int64) {}); err != nil {
		return nil, fmt.Errorf("read baseline: %w", err)
	}
	return b, nil
}

// newBaseline returns a Baseline with only a header, and capacity for about that many stacks.
func newBaseline(counters int, unixNano int64, stacks int) Baseline {
	b := make(Baseline, 0, baselineHeaderSize+stacks*(8+4*counters))
	b = append(b, baselineVersion, byte(counters))
	return binary.LittleEndian.AppendUint64(b, uint64(unixNano))
}

func (b Baseline) appendStack(hash uint64, counters []int64) Baseline {
	b = binary.LittleEndian.AppendUint64(b, hash)
	for _, v := range counters {
		b = binary.AppendUvarint(b, uint64(v))
	}
	return b
}

// numCounters returns how many counters each stack has; 0: there is no baseline.
func (b Baseline) numCounters() int {
	if len(b) < baselineHeaderSize {
		return 0
	}
	return int(b[1])
}

// timeNanos returns the time of the profile in Unix ns, by the target's clock, or 0 if it is
// unknown.
func (b Baseline) timeNanos() int64 {
	if len(b) < baselineHeaderSize {
		return 0
	}
	return int64(binary.LittleEndian.Uint64(b[2:]))
}

// forEachStack calls visit for every stack. visit must not retain counters.
func (b Baseline) forEachStack(visit func(hash uint64, counters []int64)) error {
	var counters [maxTypes]int64
	n := b.numCounters()
	if n == 0 || n > maxTypes {
		return nil
	}

	for rest := b[baselineHeaderSize:]; len(rest) > 0; {
		if len(rest) < 8 {
			return errors.New("it ends in the middle of a stack")
		}
		hash := binary.LittleEndian.Uint64(rest)
		rest = rest[8:]

		for i := range n {
			v, size := binary.Uvarint(rest)
			if size <= 0 {
				return errors.New("it ends in the middle of a counter")
			}
			counters[i] = int64(v)
			rest = rest[size:]
		}
		visit(hash, counters[:n])
	}
	return nil
}
