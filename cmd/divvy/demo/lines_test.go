package demo

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
)

// Each written line is received, waiting or lost. A repeated line is a duplicate only if its
// timestamp differs.
func TestEachLineIsAccountedFor(t *testing.T) {
	l := &lineTracker{logs: map[string]*lineLog{}}
	start := time.Unix(1000, 0)
	for _, node := range []string{"a", "b"} {
		if err := l.startWriter(node, filepath.Join(t.TempDir(), node)); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 5 {
		l.writeOnce(start.Add(time.Duration(i) * time.Second))
	}
	arrive := func(node string, number int, at int64) error {
		e := logs.Entry{Stream: &logs.Stream{Labels: labels.FromStrings("node", node)}, Time: at, Line: fmt.Appendf(nil, "msg=x order=%d", number)}
		return l.Append(t.Context(), []logs.Entry{e})
	}
	f := func(readers map[string]readerState, want lineCount) {
		t.Helper()
		if got := l.countLines(readers); got != want {
			t.Errorf("got %+v; want %+v", got, want)
		}
	}
	for i, n := range []int{0, 1, 3, 1} {
		if err := arrive("a", n, int64(1+n)); err != nil {
			t.Errorf("line %d: %v", i, err)
		}
	}
	late, soon := readerState{due: start.Add(3 * time.Second)}, readerState{due: time.Unix(0, 0)}
	f(map[string]readerState{"a": late, "b": soon}, lineCount{written: 10, waiting: 6, lost: 1})
	f(map[string]readerState{"a": late, "b": {gone: true}}, lineCount{written: 10, waiting: 1, gone: 5, lost: 1})
	f(map[string]readerState{"b": soon}, lineCount{written: 10, waiting: 5, lost: 2})

	l.setDown(true)
	if err := arrive("a", 2, 3); err == nil {
		t.Error("a receiver that is down accepts lines")
	}
	l.setDown(false)
	for _, at := range []int64{3, 4} {
		if err := arrive("a", 2, at); err != nil {
			t.Error(err)
		}
	}
	f(map[string]readerState{"a": soon, "b": soon}, lineCount{written: 10, waiting: 6, doubled: 1})
	if err := arrive("a", 99, 1); err != nil || l.countLines(nil).err == nil {
		t.Error("an unexpected line is not detected")
	}
	l.stopWriters()
}

func TestRestartedWriterContinuesLog(t *testing.T) {
	l := &lineTracker{logs: map[string]*lineLog{}}
	path := filepath.Join(t.TempDir(), "log")
	for range 2 {
		if err := l.startWriter("a", path); err != nil {
			t.Fatal(err)
		}
		l.writeOnce(time.Unix(1, 0))
		l.stopWriter("a")
		l.writeOnce(time.Unix(2, 0))
	}
	if c := l.countLines(nil); c.written != 2 {
		t.Errorf("%d lines are written; want 2", c.written)
	}
}
