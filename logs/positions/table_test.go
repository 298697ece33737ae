package positions

import (
	"syscall"
	"testing"

	"github.com/divvy-collector/divvy/base/vfs"
)

func TestAFailedSaveOfATableIsRetried(t *testing.T) {
	disk := vfs.NewMem()
	open := func() *Table[int] {
		table, err := OpenTable(disk, "events", func() (map[string]int, error) { return nil, nil })
		if err != nil {
			t.Fatal(err)
		}
		return table
	}
	table := open()
	table.Put("shop", 7)

	disk.Intercept(func(vfs.Op) error { return syscall.ENOSPC })
	if err := table.Save(); err == nil {
		t.Fatal("a full disk is no error")
	}

	disk.Intercept(nil)
	if err := table.Save(); err != nil {
		t.Fatal(err)
	}
	if got, _ := open().Get("shop"); got != 7 {
		t.Errorf("the saved position is %d; want 7", got)
	}
}
