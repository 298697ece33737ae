package push

import (
	"encoding/binary"
	"fmt"

	"github.com/divvy-collector/divvy/logs"
)

// lineRefs encodes the origins and positions of a record's lines, so that duplicates can be
// detected: see dedupIndex. It consists of runs of lines with ascending positions in one origin:
//
//	| Origin.ID uint64 | step+1 uvarint … | 0 | length uvarint |
//
// The first step is the position of the first line, and each further step is the distance to the
// next. length is the length of the last line, which may be a multiline block that grows later.
// Labels are not stored, because they may have changed when a line is read again.
//
// A run with the ID 0 has one step, whose position is the logs.Branch of the following runs. Earlier
// builds ignore such runs and do not write them.
type lineRefs struct {
	buf    []byte
	origin *logs.Origin // of the open run; nil if there is none
	at     int64
	length int

	branch    logs.Branch // of the last run
	hasBranch bool        // false: the next run must state its branch
}

// reset prepares r for the next record.
func (r *lineRefs) reset() { *r = lineRefs{buf: r.buf[:0]} }

// add records a line, if it has a stable identity.
func (r *lineRefs) add(e *logs.Entry) {
	if e.Origin == nil || e.Origin.ID == 0 {
		return
	}

	if !r.hasBranch || e.Branch != r.branch {
		r.startBranch(e.Branch)
	}
	if e.Origin != r.origin || e.At < r.at {
		r.endRun()
		r.buf = binary.LittleEndian.AppendUint64(r.buf, e.Origin.ID)
		r.origin = e.Origin
		r.at = 0
	}

	r.buf = binary.AppendUvarint(r.buf, uint64(e.At-r.at)+1)
	r.at = e.At
	r.length = len(e.Line)
}

// startBranch records the branch of the following runs.
func (r *lineRefs) startBranch(branch logs.Branch) {
	r.endRun()
	r.buf = binary.LittleEndian.AppendUint64(r.buf, 0)
	r.buf = append(binary.AppendUvarint(r.buf, uint64(branch)+1), 0, 0)
	r.branch = branch
	r.hasBranch = true
}

// endRun terminates the open run.
func (r *lineRefs) endRun() {
	if r.origin != nil {
		r.buf = binary.AppendUvarint(append(r.buf, 0), uint64(r.length))
		r.origin = nil
	}
}

// These values stand for a length or a branch that was not recorded.
const (
	anyLength = -1
	anyBranch = -1
)

// A lineRef identifies a line within its origin.
type lineRef struct {
	at     int64
	length int
	branch int64
}

// matches reports whether e, which has the position of r, is the same line.
func (r lineRef) matches(e *logs.Entry) bool {
	hasSameLength := r.length == anyLength || r.length == len(e.Line)
	hasSameBranch := r.branch == anyBranch || r.branch == int64(e.Branch)
	return hasSameLength && hasSameBranch
}

// readLineRefs calls f for each line in the encoded lineRefs b.
func readLineRefs(b []byte, f func(origin uint64, ref lineRef)) error {
	readUvarint := func() (n uint64, err error) {
		n, size := binary.Uvarint(b)
		if size <= 0 {
			return 0, fmt.Errorf("read the line references of a record: %w", errTruncated)
		}
		b = b[size:]
		return n, nil
	}

	branch := int64(anyBranch)
	for len(b) > 0 {
		if len(b) < 8 {
			return fmt.Errorf("read the line references of a record: %w", errTruncated)
		}
		origin := binary.LittleEndian.Uint64(b)
		b = b[8:]

		var at int64
		for begun := false; ; begun = true {
			step, err := readUvarint()
			if err != nil {
				return err
			}

			// The step 0 ends a run, and is followed by the length of its last line.
			if step == 0 {
				length, err := readUvarint()
				if err != nil {
					return err
				}
				if origin == 0 {
					branch = at
				} else {
					f(origin, lineRef{at, int(length), branch})
				}
				break
			}

			if begun {
				f(origin, lineRef{at, anyLength, branch})
			}
			at += int64(step - 1)
		}
	}
	return nil
}
