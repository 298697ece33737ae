package positions

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/atomicfile"
	"github.com/divvy-collector/divvy/base/vfs"
)

// forEachFlip calls check with each content that differs in one bit.
func forEachFlip(content []byte, check func(bit int, damaged []byte)) {
	for bit := range 8 * len(content) {
		damaged := bytes.Clone(content)
		damaged[bit/8] ^= 1 << (bit % 8)
		check(bit, damaged)
	}
}

func TestFlippedBitCostsOneRecordOfALog(t *testing.T) {
	var c binaryCodec
	content := []byte(c.fileHeader())
	for i := range 5 {
		content = c.appendRecord(content, fmt.Append(nil, "position ", i))
	}

	forEachFlip(content, func(bit int, damaged []byte) {
		if records, complete := c.splitRecords(damaged); len(records) < 4 || complete {
			t.Fatalf("bit %d: got %q, complete %t", bit, records, complete)
		}
	})
}

var tablePositions = map[string]int{"": 1200, "shop": 1234, "web": 99}

func readTestdata(t *testing.T, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func openTableWith(t *testing.T, content []byte) *Table[int] {
	t.Helper()
	disk := vfs.NewMem()
	if err := atomicfile.Write(disk, "d/positions.json", content); err != nil {
		t.Fatal(err)
	}

	table, err := OpenTable[int](disk, "d", nil)
	if err != nil && !errors.Is(err, ErrDamaged) {
		t.Fatal(err)
	}
	return table
}

func TestEachVersionOfATableIsRead(t *testing.T) {
	for _, name := range []string{"table.v1.json", "table.v2.json"} {
		if got := openTableWith(t, readTestdata(t, name)).known; !maps.Equal(got, tablePositions) {
			t.Errorf("%s: got %v", name, got)
		}
	}

	written, err := encodeTable(tablePositions)
	if err != nil || !bytes.Equal(written, readTestdata(t, "table.v2.json")) {
		t.Errorf("wrote %s, %v", written, err)
	}

	var released struct{ Namespaces map[string]int } // as 0.6.0 reads it
	if err := json.Unmarshal(written, &released); err != nil || !maps.Equal(released.Namespaces, tablePositions) {
		t.Errorf("0.6.0 reads %v, %v", released, err)
	}
}

func TestDamageCostsOnePositionOfATableAndChangesNone(t *testing.T) {
	content := readTestdata(t, "table.v2.json")
	countKept := func(damaged []byte) (kept int) {
		table := openTableWith(t, damaged)
		for namespace, want := range tablePositions {
			if got, ok := table.Get(namespace); ok && got != want {
				t.Fatalf("%q has the position %d in %s", namespace, got, damaged)
			} else if ok {
				kept++
			}
		}
		return kept
	}

	forEachFlip(content, func(_ int, damaged []byte) {
		if kept := countKept(damaged); kept < 2 {
			t.Fatalf("%d positions are left of %s", kept, damaged)
		}
	})
	for size := range content {
		wholeRecords := bytes.Count(content[:size], []byte("\n")) - 1
		if kept := countKept(content[:size]); kept < wholeRecords {
			t.Fatalf("%d positions are left of %s", kept, content[:size])
		}
	}
}

func TestFirstStartIsStoredOnce(t *testing.T) {
	then := time.Unix(1_700_000_000, 0)
	now := then.Add(time.Hour)
	f := func(name string, content []byte, modified, want time.Time) {
		t.Helper()
		dir := t.TempDir()
		name = filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(name, content, 0o600), os.Chtimes(name, modified, modified)); err != nil {
			t.Fatal(err)
		}

		for _, at := range []time.Time{now, now.Add(time.Hour)} {
			if got := FirstStart(vfs.OS(), dir, at, time.Minute); !got.Equal(want) {
				t.Errorf("%s: got %v; want %v", name, got, want)
			}
		}
	}

	stored := readTestdata(t, startName)
	f(AlloyName, nil, then, now)
	f(startName, stored, now, then)
	f(startName, slices.Concat(stored[:12], []byte("9"), stored[13:]), then, then.Add(-time.Minute))
	f("positions", nil, then, then.Add(-time.Minute)) // of 0.6.0
	f("position", nil, then, then.Add(-time.Minute))
}
