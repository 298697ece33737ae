package scrape

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/memory/memorytest"
	"github.com/divvy-collector/divvy/base/protofield"
)

func TestCostOfADeltaIsBounded(t *testing.T) {
	// One sample type, whose name is string 1, and a long string 2.
	head := []byte("\x0a\x02\x08\x01" + "\x32\x00" + "\x32\x01n")
	long := protofield.Append(nil, 6, make([]byte, 2<<20))

	account, _ := memorytest.NewAccount(48 << 20)
	w := newWorkspace()
	f := func(name, want string, parts ...[]byte) {
		t.Helper()
		raw := gzipBytes(append(head, slices.Concat(parts...)...))
		defer w.trimBuffers()

		start := time.Now()
		_, _, err := w.diffProfile(raw, 64<<20, nil, diffOptions{counters: []string{"n"}, memory: account})
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: the error is %v; want %q", name, err, want)
		}

		// Hashing the long string for each reference would take a minute.
		if took := time.Since(start); took > 15*time.Second {
			t.Errorf("%s: it takes %s", name, took)
		}
	}
	many := func(s string) []byte { return bytes.Repeat([]byte(s), 400_000) }

	f("bytes", "not enough memory", protofield.Append(nil, 6, make([]byte, 40<<20)))
	f("samples", "not enough memory", many("\x12\x00"))
	f("types", "more than 8 values", many("\x0a\x00"), []byte{0x0a}) // before the truncated field is read
	f("labels", "", long, protofield.Append(nil, 2, append(many("\x1a\x02\x08\x02"), 0x10, 1)))
	f("lines", "", long, []byte("\x2a\x04\x08\x01\x10\x02"), protofield.Append(nil, 4, many("\x22\x02\x08\x01")))
}
