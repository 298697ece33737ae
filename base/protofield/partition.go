package protofield

import (
	"errors"
	"slices"
)

var errFieldCount = errors.New("the number of fields does not match")

// Partition divides the fields of a message among n messages, which it writes to *buffer. The i-th
// field goes into the message targets[i].
func Partition(buffer *[]byte, message []byte, targets []int, n int) ([][]byte, error) {
	sizes := make([]int, n)
	rest := message
	for _, target := range targets {
		tag, _, next := Next(rest)
		if tag == 0 {
			return nil, errFieldCount
		}
		sizes[target] += len(rest) - len(next)
		rest = next
	}
	if len(rest) > 0 {
		return nil, errFieldCount
	}

	*buffer = slices.Grow((*buffer)[:0], len(message))
	parts := make([][]byte, n)
	start := 0
	for i, size := range sizes {
		parts[i] = (*buffer)[start : start : start+size]
		start += size
	}

	rest = message
	for _, target := range targets {
		_, _, next := Next(rest)
		parts[target] = append(parts[target], rest[:len(rest)-len(next)]...)
		rest = next
	}
	return parts, nil
}
