package kubepods

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// A reader is a follower whose only state is an encoded cursor. It simulates a different node for
// each request, whose response is interrupted at an arbitrary point.
type reader struct {
	cursor []byte // nil: none
	got    []string
	seeks  int
}

// readResponse requests the log from k and reads up to maxBytes.
func (r *reader) readResponse(k *kubelet, maxBytes int) error {
	c, _ := decodeCursor(r.cursor)
	body := k.serveLog(c.Since)
	if c.hasLastLine() && c.Taken == 0 {
		c = r.seek(c, body)
	}
	tracker, filter := newCursorTracker(c), duplicateFilter{cursor: c}
	var s lineSplitter
	err := s.splitChunk(body[:min(maxBytes, len(body))], func(l logLine) error {
		if l.stray {
			return nil
		}
		fresh, err := filter.isNew(l.lineID)
		if fresh {
			tracker.add(l.lineID)
			r.got = append(r.got, string(l.text))
			r.cursor = tracker.cursor().encode()
		}
		return err
	})
	if errors.Is(err, errCursorMismatch) {
		r.cursor = r.seek(c, body).encode()
		return nil
	}
	return err
}

// seek looks for the last line that was read.
func (r *reader) seek(c Cursor, body []byte) Cursor {
	r.seeks++
	search := cursorSearch{cursor: c}
	var s lineSplitter
	_ = s.splitChunk(body, func(l logLine) error {
		if !l.stray {
			search.add(l.lineID)
		}
		return nil
	})
	c, _ = search.result()
	return c
}

// generateLog returns n lines of two independently timestamped streams. Some lines are older than
// their predecessors by up to late, and some are split.
func generateLog(r *rand.Rand, n int, late time.Duration) (file []fragment) {
	now := int64(1_790_000_000) * int64(time.Second)
	for i := range n {
		now += r.Int64N(int64(400 * time.Millisecond))
		p := fragment{at: now, text: fmt.Sprintf("line %d", i)}
		if late > 0 && r.IntN(2) == 0 {
			p.at, p.stderr = p.at-r.Int64N(int64(late)), true
		}
		if r.IntN(10) == 0 {
			first := p
			first.more, first.text = true, fmt.Sprintf("long %d ", i)
			p.at = max(p.at, p.at+r.Int64N(int64(time.Second)))
			file = append(file, first)
		}
		file = append(file, p)
	}
	return file
}

// Each line arrives once and in order, wherever a response is interrupted and whichever node
// resumes.
func TestCursorResumesAfterAnyInterruption(t *testing.T) {
	for seed := range uint64(300) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		file := generateLog(rnd, 200, 1500*time.Millisecond)
		want := parseLines((&kubelet{file: file}).serveLog(0))
		var r reader
		for end := 0; end < len(file); {
			end = min(end+rnd.IntN(40), len(file))
			if err := r.readResponse(&kubelet{file: file[:end]}, rnd.IntN(4000)); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		for range 2 { // after a seek, only the next request reads the lines
			if err := r.readResponse(&kubelet{file: file}, 1<<20); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		if !slices.Equal(r.got, want) {
			t.Fatalf("seed %d: got %d lines %q; want %d %q", seed, len(r.got), diff(r.got, want), len(want), diff(want, r.got))
		}
		if r.seeks > 0 {
			t.Errorf("seed %d: the cursor was lost %d times", seed, r.seeks)
		}
	}
}

// diff returns a few lines of a, starting at the first difference from b.
func diff(a, b []string) []string {
	for i := range a {
		if i >= len(b) || a[i] != b[i] {
			return a[i:min(i+5, len(a))]
		}
	}
	return nil
}
