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
