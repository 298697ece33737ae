package listener

import (
	"bufio"
	"context"
	"time"

	"github.com/divvy-collector/divvy/base/memory"
)

const (
	smallLineBytes = 8 << 10 // covered by connectionBytes

	// memoryTimeout is how long a long line waits for memory. Connections that hold parts of lines
	// might otherwise wait for each other forever.
	memoryTimeout = 30 * time.Second
)

// ReserveLine adds the memory for a long line to reserved, or returns an error after 30 seconds.
func ReserveLine(ctx context.Context, reserved *memory.Reservation, bytes int) error {
	ctx, cancel := context.WithTimeout(ctx, memoryTimeout)
	defer cancel()
	return reserved.Wait(ctx, bytes)
}

// ReserveLines wraps the split function of a bufio.Scanner, so that its buffer is reserved before it grows.
func ReserveLines(ctx context.Context, reserved *memory.Reservation, split bufio.SplitFunc) bufio.SplitFunc {
	longest := smallLineBytes
	return func(data []byte, atEOF bool) (int, []byte, error) {
		if len(data) > longest {
			// The buffer doubles, and the line is copied.
			if err := ReserveLine(ctx, reserved, 4*(len(data)-longest)); err != nil {
				return 0, nil, err
			}
			longest = len(data)
		}
		return split(data, atEOF)
	}
}

// SkipLongLines returns a function like split that discards a line which fills the scanner's buffer
// of maxBytes, and calls onSkip. The scanner would otherwise stop, and lose the later lines.
func SkipLongLines(split bufio.SplitFunc, maxBytes int, onSkip func()) bufio.SplitFunc {
	isSkipping := false
	return func(data []byte, atEOF bool) (int, []byte, error) {
		advance, line, err := split(data, atEOF)
		switch {
		case err != nil:
		case advance == 0 && len(data) >= maxBytes:
			if !isSkipping {
				onSkip()
			}
			isSkipping = true
			return len(data), nil, nil
		case advance > 0 && isSkipping: // without a line, the scanner would wait for more data
			isSkipping = false
			next, line, err := split(data[advance:], atEOF)
			return advance + next, line, err
		}
		return advance, line, err
	}
}
