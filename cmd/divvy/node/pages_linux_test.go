package node

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestOnlyCleanPagesOfTheBinaryAreReleased(t *testing.T) {
	f := func(permissions, file string, anonymous, swapped int, want string) {
		t.Helper()
		smaps := fmt.Sprintf("00400000-00500000 %s 00000000 fe:00 12   %s\nRss:  64 kB\nAnonymous:  %d kB\nSwap:  %d kB\nVmFlags: rd\n",
			permissions, file, anonymous, swapped)
		if got := fmt.Sprintf("%x", findCleanMappings(smaps, "/my bin/divvy")); got != want {
			t.Errorf("got %s, want %s for\n%s", got, want, smaps)
		}
	}

	f("r-xp", "/my bin/divvy", 0, 0, "[{400000 500000}]")
	f("r--p", "/my bin/divvy", 0, 0, "[{400000 500000}]")
	f("rw-p", "/my bin/divvy", 0, 0, "[]")
	f("r--p", "/my bin/divvy", 40, 0, "[]")
	f("r--p", "/my bin/divvy", 0, 4, "[]")
	f("r--p", "/other/my bin/divvy", 0, 0, "[]")
	f("r--p", "", 0, 0, "[]")
}

func TestReleaseLowersResidentFilePages(t *testing.T) {
	readKiB := func() (n int) {
		status, _ := os.ReadFile("/proc/self/status")
		for _, key := range []string{"RssFile:", "RssShmem:"} { // the binary may be on a tmpfs
			var part int
			_, rest, _ := strings.Cut(string(status), key)
			if _, err := fmt.Sscan(rest, &part); err != nil {
				t.Fatal(err)
			}
			n += part
		}
		return n
	}

	before := readKiB()
	err := unmapProgramPages()
	if after := readKiB(); err != nil || after >= before {
		t.Errorf("%d KiB before and %d KiB after the release: %v", before, after, err)
	}
}
