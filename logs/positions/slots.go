package positions

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path"
	"slices"
	"sync"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
)

const (
	slotBytes = 128

	// SlotCapacity is the number of bytes that a SlotFormat may use.
	SlotCapacity = slotBytes - 4
)

// A SlotFormat encodes the name K of a log and its position P.
type SlotFormat[K, P comparable] struct {
	Encode func(K, P) []byte                          // returns at most SlotCapacity bytes
	Decode func([]byte) (name K, position P, ok bool) // gets SlotCapacity bytes

	// Most bounds the slots, because logs that are removed while divvy is stopped leave theirs
	// behind. Beyond it, the position with the lowest Age is dropped.
	Most int
	Age  func(P) int64
}

// Slots is a file with a slot of 128 bytes for each log. It is safe for concurrent use.
//
//	| CRC-32C of the rest, uint32 little-endian | result of SlotFormat.Encode | zeros |
//
// An invalid slot is free. A slot never crosses a sector, so a power cut leaves the old or the new one.
type Slots[K, P comparable] struct {
	format SlotFormat[K, P]
	syncedFile

	mu    sync.Mutex // also held during writes
	known map[K]slot[P]
	free  []int // indexes of slots
	count int   // slots in the file
}

type slot[P comparable] struct {
	index    int
	position P
}

// OpenSlots opens the file in dir. If there is none, it creates one with the result of inherit.
func OpenSlots[K, P comparable](
	disk vfs.FS, dir string, format SlotFormat[K, P], inherit func() (map[K]P, error),
) (*Slots[K, P], error) {
	s := &Slots[K, P]{format: format, known: map[K]slot[P]{}}
	name := path.Join(dir, "positions")
	RemoveOutdated(disk, name)

	content, err := atomicfile.Read(disk, name)
	if errors.Is(err, fs.ErrNotExist) {
		var inherited map[K]P
		inherited, err = inherit()
		if err != nil {
			return nil, err
		}

		for log, position := range inherited {
			content = append(content, s.encodeSlot(log, position)...)
		}
		s.file, err = atomicfile.Create(disk, name, content)
	} else if err == nil {
		s.file, err = disk.Create(name, false)
	}
	if err != nil {
		return nil, fmt.Errorf("open positions: %w", err)
	}

	for b := range slices.Chunk(content[:len(content)/slotBytes*slotBytes], slotBytes) {
		if !s.loadSlot(b) {
			s.free = append(s.free, s.count)
		}
		s.count++
	}
	return s, nil
}

func (s *Slots[K, P]) encodeSlot(name K, position P) []byte {
	b := make([]byte, slotBytes)
	copy(b[4:], s.format.Encode(name, position))
	binary.LittleEndian.PutUint32(b, crc32.Checksum(b[4:], castagnoli))
	return b
}

// loadSlot adds the next slot of the file, and reports whether it is valid.
func (s *Slots[K, P]) loadSlot(b []byte) bool {
	if binary.LittleEndian.Uint32(b) != crc32.Checksum(b[4:], castagnoli) {
		return false
	}

	name, position, ok := s.format.Decode(b[4:])
	if _, duplicate := s.known[name]; !ok || duplicate {
		return false
	}

	s.known[name] = slot[P]{s.count, position}
	return true
}

// Get returns the position of a log, or false if it has none.
func (s *Slots[K, P]) Get(name K) (P, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	known, ok := s.known[name]
	return known.position, ok
}

// Len returns the number of positions.
func (s *Slots[K, P]) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.known)
}

// Put saves the position of a log. The zero position is that of an unknown log.
func (s *Slots[K, P]) Put(name K, position P) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	known, ok := s.known[name]
	if known.position == position {
		return nil
	}

	if !ok {
		known.index = s.allocateLocked()
	}
	if err := s.writeAt(s.encodeSlot(name, position), int64(known.index)*slotBytes); err != nil {
		if !ok {
			s.free = append(s.free, known.index)
		}
		return fmt.Errorf("save position: %w", err)
	}

	s.known[name] = slot[P]{known.index, position}
	return nil
}

// allocateLocked returns the index of a free slot. It drops the oldest position if necessary.
func (s *Slots[K, P]) allocateLocked() int {
	if last := len(s.free) - 1; last >= 0 {
		index := s.free[last]
		s.free = s.free[:last]
		return index
	}

	if s.count < s.format.Most {
		s.count++
		return s.count - 1
	}

	var oldest K
	found := false
	for name, known := range s.known {
		if !found || s.format.Age(known.position) < s.format.Age(s.known[oldest].position) {
			oldest = name
			found = true
		}
	}

	index := s.known[oldest].index
	delete(s.known, oldest)
	return index
}

// Drop removes the position of a log.
func (s *Slots[K, P]) Drop(name K) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	known, ok := s.known[name]
	if !ok {
		return nil
	}

	if err := s.writeAt(make([]byte, slotBytes), int64(known.index)*slotBytes); err != nil {
		return fmt.Errorf("remove position: %w", err)
	}

	delete(s.known, name)
	s.free = append(s.free, known.index)
	return nil
}
