package docker

import (
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs/positions"
)

// A positionFile stores the position of each container on disk, by ID. An unknown container is read
// from the start.
type positionFile = positions.Slots[string, position]

// openPositions opens the file in dir. If there is none yet, it imports Alloy's positions.
func openPositions(disk vfs.FS, dir string) (*positionFile, error) {
	format := positions.SlotFormat[string, position]{
		Encode: encodeSlot,
		Decode: decodeSlot,
		Most:   50_000,
		Age:    func(p position) int64 { return p.From },
	}
	importAlloy := func() (map[string]position, error) { return readAlloyPositions(disk, dir) }
	return positions.OpenSlots(disk, dir, format, importAlloy)
}

// A slot of the file is
//
//	| length of ID uint32 | from int64 | time int64, lines uint32 of stdout | the same of stderr | ID |
//	| TTY from int64 | offset uint32, after offset bool of stdout | the same of stderr |
//
// Integers are little-endian. The trailer after the ID is omitted if there is no room. Earlier builds
// ignore it, and write zeros in its place.
const (
	slotHeaderSize  = 12 + numStreams*12
	slotTrailerSize = 8 + numStreams*5
	maxIDBytes      = positions.SlotCapacity - slotHeaderSize // Docker's IDs have 64 bytes
)

// encodeSlot returns the slot of a container.
func encodeSlot(id string, p position) []byte {
	b := make([]byte, slotHeaderSize, positions.SlotCapacity)
	binary.LittleEndian.PutUint32(b, uint32(len(id)))
	binary.LittleEndian.PutUint64(b[4:], uint64(p.From))
	for i, m := range p.Streams {
		binary.LittleEndian.PutUint64(b[12+12*i:], uint64(m.Time))
		binary.LittleEndian.PutUint32(b[20+12*i:], m.Lines)
	}
	b = append(b, id...)

	if len(b)+slotTrailerSize <= positions.SlotCapacity {
		b = binary.LittleEndian.AppendUint64(b, uint64(p.TTYFrom))
		for _, m := range p.Streams {
			b = binary.LittleEndian.AppendUint32(b, m.Offset)
			b, _ = binary.Append(b, binary.LittleEndian, m.AfterOffset) // cannot fail for a bool
		}
	}
	return b
}

// decodeSlot is the inverse of encodeSlot. It returns false for an empty or invalid slot.
func decodeSlot(b []byte) (id string, p position, ok bool) {
	size := binary.LittleEndian.Uint32(b)
	if size == 0 || size > maxIDBytes {
		return "", position{}, false
	}

	p.From = int64(binary.LittleEndian.Uint64(b[4:]))
	for i := range p.Streams {
		p.Streams[i].Time = int64(binary.LittleEndian.Uint64(b[12+12*i:]))
		p.Streams[i].Lines = binary.LittleEndian.Uint32(b[20+12*i:])
	}

	if trailer := b[slotHeaderSize+size:]; len(trailer) >= slotTrailerSize {
		p.TTYFrom = int64(binary.LittleEndian.Uint64(trailer))
		for i := range p.Streams {
			p.Streams[i].Offset = binary.LittleEndian.Uint32(trailer[8+5*i:])
			p.Streams[i].AfterOffset = trailer[12+5*i] != 0
		}
	}

	return string(b[slotHeaderSize : slotHeaderSize+size]), p, true
}

// readAlloyPositions returns the positions that Alloy has left in dir: the time of the last line in
// seconds, for the path cursor-ID. How many lines of that second were read is not known, so
// these lines are read again. A container has a position for each set of labels that it had;
// the latest counts.
func readAlloyPositions(disk vfs.FS, dir string) (map[string]position, error) {
	out := map[string]position{}
	err := positions.ImportAlloy(disk, dir, func(path, value string) error {
		id, ok := strings.CutPrefix(path, "cursor-")
		if !ok || id == "" || len(id) > maxIDBytes {
			return nil
		}

		seconds, err := strconv.ParseInt(value, 10, 64)
		if err != nil || seconds < 0 || seconds > maxSeconds {
			return fmt.Errorf("position %q of %s is not a time in seconds", value, path)
		}

		out[id] = position{From: max(out[id].From, seconds*int64(time.Second))}
		return nil
	})
	return out, err
}

// maxSeconds is the last second that fits in an int64 of nanoseconds.
const maxSeconds = math.MaxInt64 / int64(time.Second)
