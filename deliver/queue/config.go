package queue

import (
	"log/slog"
	"math"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
)

// Config holds the location and limits of a Queue.
type Config struct {
	FS             vfs.FS        // the disk
	Dir            string        // used only by this Queue; created if missing
	MaxBytes       int64         // cap on segments on disk; beyond it the oldest are dropped and counted; 0: 10 GiB
	Budget         *Budget       // cap that is shared with other Logs; with it, a MaxBytes of 0 is no cap
	SegmentBytes   int64         // size at which a new segment is started; 0: 64 MiB; at most an eighth of MaxBytes
	SyncEvery      time.Duration // period of fsync; 0: 1 s; negative: never
	MaxMemoryBytes int64         // cap on records buffered in memory while writes fail; 0: 32 MiB
	Log            *slog.Logger  // nil: no logging
}

// withDefaults returns c with defaults in place of zero values.
func (c Config) withDefaults() Config {
	switch {
	case c.MaxBytes != 0:
	case c.Budget != nil:
		c.MaxBytes = math.MaxInt64
	default:
		c.MaxBytes = defaultMaxBytes
	}

	if c.SegmentBytes == 0 {
		c.SegmentBytes = 64 << 20
	}
	c.SegmentBytes = min(c.SegmentBytes, c.MaxBytes/8)

	if c.SyncEvery == 0 {
		c.SyncEvery = time.Second
	}
	if c.MaxMemoryBytes == 0 {
		c.MaxMemoryBytes = 32 << 20
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}
