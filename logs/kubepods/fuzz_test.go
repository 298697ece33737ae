package kubepods

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"
)

// The lines of a stream do not depend on the size of its chunks, and their timestamps agree with
// package time. The position may come from a peer, so it is fuzzed as well.
func FuzzLogStream(f *testing.F) {
	const stream = "2026-01-02T03:04:05.000000001Z a\r\nerror\n2026-01-02T03:04:09.000000001+01:00 b\n2026-01-02T03:04:05.100000000Z c"
	f.Add([]byte(stream), uint8(3), Cursor{}.encode())
	f.Add([]byte(stream), uint8(40), cursorAfter(1767323045e9).encode())
	f.Add([]byte(stream), uint8(0), Cursor{Since: 1767323042, Taken: 2, Last: lineID{1767323045e9, 7}, Run: 1}.encode())
	f.Fuzz(func(t *testing.T, stream []byte, chunkSize uint8, position []byte) {
		cursor, _ := decodeCursor(position)
		texts := bytes.Split(stream, []byte("\n"))
		split := func(size int) (lines []string) {
			var s lineSplitter
			tracker, search := newCursorTracker(cursor), cursorSearch{cursor: cursor}
			emit := func(l logLine) error {
				if !l.stray {
					stamp, _, _ := bytes.Cut(texts[len(lines)], []byte(" "))
					if want, err := time.Parse(time.RFC3339Nano, string(stamp)); err != nil || (l.Time != want.UnixNano() && want.UnixNano() != 0) {
						t.Errorf("%q has the time %d; want %d, %v", stamp, l.Time, want.UnixNano(), err)
					}
					tracker.add(l.lineID)
					search.add(l.lineID)
				}
				lines = append(lines, fmt.Sprint(l.lineID, l.stray, l.truncated, string(l.text)))
				return nil
			}
			for chunk := range slices.Chunk(stream, size) {
				_ = s.splitChunk(chunk, emit)
			}
			if l, ok := s.partialLine(); ok {
				_ = emit(l)
			}
			found, _ := search.result()
			for _, c := range []Cursor{tracker.cursor(), found} {
				if got, ok := decodeCursor(c.encode()); !ok || got != c {
					t.Errorf("the cursor %+v is decoded as %+v", c, got)
				}
			}
			return lines
		}
		if got, want := split(int(chunkSize)+1), split(len(stream)+1); !slices.Equal(got, want) {
			t.Errorf("got %q in chunks; want %q", got, want)
		}
	})
}
