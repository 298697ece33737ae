package queue

import (
	"encoding/hex"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/base/vfs"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// checkGolden compares got with a file in testdata.
func checkGolden(t *testing.T, name, got string) {
	t.Helper()
	name = filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(name, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(string(want), got); d != "" {
		t.Errorf("%s (-want +got):\n%s", name, d)
	}
}

// dumpHex returns b as text, without long runs of zeros.
func dumpHex(b []byte) string {
	var out []string
	for _, line := range strings.SplitAfter(hex.Dump(b), "\n") {
		if !strings.Contains(line, strings.Repeat("00 ", 8)+" "+strings.Repeat("00 ", 8)) {
			out = append(out, line)
		}
	}
	return strings.Join(out, "")
}

// The queue's guarantees depend on the order of disk operations: one write per group, the cursor
// before deletions, and a directory sync after name changes.
func TestOrderOfFileOperations(t *testing.T) {
	fs := vfs.NewMem()
	var out strings.Builder
	fs.Intercept(func(op vfs.Op) error {
		out.WriteString(op.String() + "\n")
		return nil
	})
	step := func(title string) { out.WriteString("# " + title + "\n") }
	step("open")
	l := openQueue(t, smallConfig(fs))
	step("append three")
	l.appendRange(0, 3)
	step("append two")
	l.appendRange(3, 5)
	step("append more than the segment holds")
	l.appendRange(5, 9)
	step("take and ack all, from memory")
	l.consumeRange(0, 9)
	step("housekeeping")
	l.repairAndMaintain()
	step("housekeeping, with nothing to do")
	l.repairAndMaintain()
	step("append one")
	l.appendRange(9, 10)
	step("close")
	l.close()
	step("open again")
	l = openQueue(t, smallConfig(fs))
	step("take and ack, from the file")
	l.consumeRange(9, 10)
	step("append one")
	l.appendRange(10, 11)
	step("close")
	l.close()
	checkGolden(t, "operations.txt", out.String())
}
