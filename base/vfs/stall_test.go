package vfs_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/base/vfs/vfstest"
)

func TestStallFailsAllChangesUntilItEnds(t *testing.T) {
	changes := map[string]func(vfs.FS, vfs.File) error{
		"create": func(disk vfs.FS, _ vfs.File) error { _, err := disk.Create("new", false); return err },
		"rename": func(disk vfs.FS, _ vfs.File) error { return disk.Rename("f", "g") },
		"remove": func(disk vfs.FS, _ vfs.File) error { return disk.Remove("f") },
		"write":  func(_ vfs.FS, f vfs.File) error { _, err := f.WriteAt([]byte("x"), 0); return err },
	}

	for first, change := range changes {
		synctest.Test(t, func(t *testing.T) {
			freezer := &vfstest.Freezer{FS: vfs.NewMem()}
			disk := vfs.WithTimeout(freezer)
			f, _ := disk.Create("f", true)

			thaw := freezer.Freeze()
			start := time.Now()
			if err := change(disk, f); !errors.Is(err, vfs.ErrStalled) {
				t.Errorf("%s: %v", first, err)
			}
			for next, change := range changes {
				if err := change(disk, f); !errors.Is(err, vfs.ErrStalled) {
					t.Errorf("%s after %s: %v", next, first, err)
				}
			}
			if waited := time.Since(start); waited != 2*time.Second {
				t.Errorf("%s: waited %s in all", first, waited)
			}

			thaw()
			vfs.AwaitStalled(disk)
			if err := changes["write"](disk, f); err != nil {
				t.Errorf("after the stall of %s: %v", first, err)
			}
		})
	}
}

func TestOverdueWriteStoresItsOriginalData(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := vfs.NewMem()
		freezer := &vfstest.Freezer{FS: mem}
		disk := vfs.WithTimeout(freezer)
		f, _ := disk.Create("f", true)

		thaw := freezer.Freeze()
		data := []byte("first")
		_, _ = f.WriteAt(data, 0)
		copy(data, "later")
		_, _ = f.WriteAt(data, 0)

		thaw()
		vfs.AwaitStalled(disk)
		if got := readContent(t, mem, "f"); got != "first" {
			t.Errorf("the file has %q", got)
		}
	})
}

func TestLargeWriteIsComplete(t *testing.T) {
	mem := vfs.NewMem()
	f, _ := vfs.WithTimeout(mem).Create("f", true)

	want := strings.Repeat("1234567", 400_000)
	if n, err := f.WriteAt([]byte(want), 1); n != len(want) || err != nil || readContent(t, mem, "f")[1:] != want {
		t.Errorf("wrote %d bytes of %d, or others: %v", n, len(want), err)
	}
}
