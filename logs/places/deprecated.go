// Package places stores the positions of logs that are not files.
//
// Deprecated: divvy no longer uses this package. It only forwards to an internal one.
package places

import (
	"github.com/divvy-collector/divvy/internal/logs/positions"
	"github.com/divvy-collector/divvy/vfs"
)

// Room is the number of bytes that a Format may use.
const Room = positions.SlotCapacity

// A Format encodes the name K of a log and its position P.
type Format[K, P comparable] positions.SlotFormat[K, P]

// A File has the positions of one source.
type File[K, P comparable] struct {
	*positions.Slots[K, P]
}

// Open opens the file in dir. If there is none, it creates one with the result of inherit.
func Open[K, P comparable](disk vfs.FS, dir string, format Format[K, P], inherit func() (map[K]P, error)) (*File[K, P], error) {
	slots, err := positions.OpenSlots(disk, dir, positions.SlotFormat[K, P](format), inherit)
	if err != nil {
		return nil, err
	}
	return &File[K, P]{slots}, nil
}

// ReadAlloy calls visit for each position that Alloy has left in dir.
func ReadAlloy(disk vfs.FS, dir string, visit func(path, position string) error) error {
	return positions.ImportAlloy(disk, dir, visit)
}
