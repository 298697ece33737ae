package logsource

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	promrelabel "github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/logs"
)

func TestActiveStreamsAreNotEvicted(t *testing.T) {
	var table StreamTable
	made := 0
	compute := func() FoundStream { made++; return FoundStream{Stream: &logs.Stream{}} }
	first := table.Find([]byte("stays"), compute)
	for i := range 10 * tableSize {
		table.Find(fmt.Append(nil, i), compute)
		if table.Find([]byte("stays"), compute) != first {
			t.Fatal("an active stream was evicted")
		}
	}
	if made != 10*tableSize+1 || table.known.Len() > tableSize {
		t.Errorf("made %d, %d kept", made, table.known.Len())
	}
	long := []byte(strings.Repeat("x", maxKey+1))
	table.Find(long, compute)
	if _, kept := table.known.Get(string(long)); kept {
		t.Error("an oversized key was cached")
	}
}

func TestEqualLabelsAreOneStream(t *testing.T) {
	var table StreamTable
	a, b := table.Stream(labels.FromStrings("a", "b")), table.Stream(labels.FromStrings("a", "b"))
	if a != b || a.Labels.String() != `{a="b"}` || table.Stream(labels.FromStrings("a", "c")) == a {
		t.Errorf("got %v and %v", a, b)
	}
}

func TestTablesAreLentToOneAtATime(t *testing.T) {
	var tables StreamTables
	a, b := tables.Take(), tables.Take()
	if a == b {
		t.Fatal("two callers got the same table")
	}
	tables.Give(a)
	if tables.Take() != a {
		t.Error("the table that was used last is not used again")
	}
	for range 2 * maxFree {
		tables.Give(&StreamTable{})
	}
	if len(tables.free) != maxFree {
		t.Errorf("%d tables are kept", len(tables.free))
	}
}

func TestTimestampsAreUnique(t *testing.T) {
	var c ArrivalClock
	a := c.Take(100, 3)
	b := c.Take(101, 1)
	d := c.Take(200, 1)
	if a != 100 || b != 103 || d != 200 {
		t.Errorf("got %d, %d, %d", a, b, d)
	}
	var wg sync.WaitGroup
	var mu sync.Mutex
	seen := map[int64]bool{}
	for range 4 {
		wg.Go(func() {
			for range 100 {
				at := c.Take(1000, 2)
				mu.Lock()
				if seen[at] || seen[at+1] {
					t.Errorf("%d comes twice", at)
				}
				seen[at], seen[at+1] = true, true
				mu.Unlock()
			}
		})
	}
	wg.Wait()
}

func TestInternalLabelsAreRemoved(t *testing.T) {
	rule := promrelabel.DefaultRelabelConfig
	rule.Action = promrelabel.LabelMap
	rule.Regex = promrelabel.MustNewRegexp("__(a.*)")
	rule.Replacement = "$1"
	rule.NameValidationScheme = 2
	got, keep := RelabelStream([]*promrelabel.Config{&rule}, labels.FromStrings("__a", "1", "__b", "2", "c", "3"))
	if want := `{a="1", c="3"}`; !keep || got.String() != want {
		t.Errorf("got %s, %v; want %s", got, keep, want)
	}
}
