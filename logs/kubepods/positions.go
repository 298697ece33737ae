package kubepods

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs/positions"
)

// A savedPosition is a cursor with the time at which it was saved.
type savedPosition struct {
	cursor Cursor
	saved  int64 // Unix ns
}

// A positionFile stores the position of each log on disk, by Target.id.
type positionFile = positions.Slots[uint64, savedPosition]

// openPositions opens the file in dir. If there is none yet, it imports Alloy's positions.
func openPositions(disk vfs.FS, dir string) (*positionFile, error) {
	format := positions.SlotFormat[uint64, savedPosition]{
		Encode: encodeSlot,
		Decode: decodeSlot,
		Most:   100_000,
		Age:    func(p savedPosition) int64 { return p.saved },
	}
	importAlloy := func() (map[uint64]savedPosition, error) { return readAlloyPositions(disk, dir) }
	return positions.OpenSlots(disk, dir, format, importAlloy)
}

// slotHeaderSize is the length of the header that precedes the cursor in a slot of the file:
//
//	| 0 uint32 | id uint64 | saved int64 (Unix ns) | Cursor.encode |
//
// Integers are little-endian.
const slotHeaderSize = 20

// encodeSlot returns the slot of a log.
func encodeSlot(id uint64, p savedPosition) []byte {
	b := make([]byte, slotHeaderSize, positions.SlotCapacity)
	binary.LittleEndian.PutUint64(b[4:], id)
	binary.LittleEndian.PutUint64(b[12:], uint64(p.saved))
	return append(b, p.cursor.encode()...)
}

// decodeSlot is the inverse of encodeSlot. It returns false if the slot has no valid cursor.
func decodeSlot(b []byte) (id uint64, p savedPosition, ok bool) {
	p.saved = int64(binary.LittleEndian.Uint64(b[12:]))
	p.cursor, ok = decodeCursor(b[slotHeaderSize:])
	return binary.LittleEndian.Uint64(b[4:]), p, ok
}

// readAlloyPositions returns the positions that Alloy has left in dir: the time of the last line in
// microseconds, under the path cursor-NAMESPACE/POD:CONTAINER:UID. Alloy keeps a position for each
// label set that a log has had; the latest is used.
func readAlloyPositions(disk vfs.FS, dir string) (map[uint64]savedPosition, error) {
	found := map[uint64][]int64{}
	err := positions.ImportAlloy(disk, dir, func(path, value string) error {
		_, pod, isLog := strings.Cut(path, "/")
		parts := strings.Split(pod, ":")
		if !strings.HasPrefix(path, "cursor-") || !isLog || len(parts) != 3 {
			return nil
		}

		micros, err := strconv.ParseInt(value, 10, 64)
		if micros == 0 && err == nil {
			return nil // Alloy has not read a line
		}
		if err != nil || micros < 0 || micros > math.MaxInt64/1000 {
			return fmt.Errorf("position %q of %s is not a time in microseconds", value, path)
		}

		id := logID(parts[2], parts[1])
		found[id] = append(found[id], micros*int64(time.Microsecond))
		return nil
	})

	out := map[uint64]savedPosition{}
	for id, list := range found {
		at := slices.Max(list)
		// A container that is listed with several label sets has consecutive IDs: see List.addEntry.
		for range list {
			out[id] = savedPosition{cursor: cursorAfter(at), saved: at}
			id++
		}
	}
	return out, err
}

// logID returns the ID of a container's log.
func logID(uid, container string) uint64 { return xxhash.Sum64String(uid + "/" + container) }
