package push

import (
	"encoding/binary"
	"fmt"

	"github.com/divvy-collector/divvy/logs"
)

// Notes say which lines a record has, so that a log knows them when they come again: see
// past. They are runs of lines that come one behind the other in their origin:
//
//	| Origin.ID uint64 | step+1 uvarint … | 0 | length uvarint |
//
// with the position of the first line as the first step, and those between two lines as
// the others. length is that of the last line: it may be a block that will have grown.
// Labels are not noted: they may have changed when the line comes again.
type lineRefs struct {
	buf    []byte
	origin *logs.Origin // of the run that was begun; nil: none was
	at     int64
	length int
}

// reset forgets the last record.
func (n *lineRefs) reset() { *n = lineRefs{buf: n.buf[:0]} }

// add notes a line that can be read again.
func (n *lineRefs) add(e *logs.Entry) {
	if e.Origin == nil || e.Origin.ID == 0 {
		return
	}
	if e.Origin != n.origin || e.At < n.at {
		n.endRun()
		n.buf = binary.LittleEndian.AppendUint64(n.buf, e.Origin.ID)
		n.origin, n.at = e.Origin, 0
	}
	n.buf = binary.AppendUvarint(n.buf, uint64(e.At-n.at)+1)
	n.at, n.length = e.At, len(e.Line)
}

// endRun ends the run.
func (n *lineRefs) endRun() {
	if n.origin != nil {
		n.buf = binary.AppendUvarint(append(n.buf, 0), uint64(n.length))
		n.origin = nil
	}
}

// anyLength is that of a line of which it is not noted.
const anyLength = -1

// readLineRefs calls f with each line that b notes.
func readLineRefs(b []byte, f func(origin uint64, at int64, length int)) error {
	readUvarint := func() (n uint64, err error) {
		n, size := binary.Uvarint(b)
		if size <= 0 {
			return 0, fmt.Errorf("read the notes of a record: %w", errTruncated)
		}
		b = b[size:]
		return n, nil
	}
	for len(b) > 0 {
		if len(b) < 8 {
			return fmt.Errorf("read the notes of a record: %w", errTruncated)
		}
		origin, at := binary.LittleEndian.Uint64(b), int64(0)
		b = b[8:]
		for begun := false; ; begun = true {
			step, err := readUvarint()
			if err != nil {
				return err
			}
			if step == 0 {
				length, err := readUvarint()
				if err != nil {
					return err
				}
				f(origin, at, int(length))
				break
			}
			if begun {
				f(origin, at, anyLength)
			}
			at += int64(step - 1)
		}
	}
	return nil
}
