package queue

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/base/vfs/vfstest"
)

// The number of earlier records decides whether the stall hits a write or the start of a segment.
func TestStalledDiskDelaysAndLosesNoRecord(t *testing.T) {
	for before := range 12 {
		synctest.Test(t, func(t *testing.T) {
			mem := vfs.NewMem()
			freezer := &vfstest.Freezer{FS: mem}
			disk := vfs.WithTimeout(freezer)
			l := openQueue(t, smallConfig(disk))
			for n := range before {
				l.appendRange(n, n+1)
			}

			thaw := freezer.Freeze()
			start := time.Now()
			l.appendRange(before, 15)
			l.consumeRange(0, 15)
			l.repairAndMaintain()
			l.appendRange(15, 20)
			if waited := time.Since(start); waited > 2*time.Second {
				t.Errorf("waited %s", waited)
			}

			if err := l.AppendToDisk(makeRecord(99)); !errors.Is(err, ErrDisk) {
				t.Errorf("AppendToDisk: %v", err)
			}
			if c := l.Stats().DiskFault; c.Code != condition.DiskFailing || !strings.Contains(c.Detail, "stalled") {
				t.Errorf("condition %+v", c)
			}

			thaw()
			vfs.AwaitStalled(disk)
			l.repairAndMaintain()
			l.appendRange(20, 25)
			if err := errors.Join(l.Stats().Degraded, l.Sync()); err != nil {
				t.Errorf("after the stall: %v", err)
			}

			again := openQueue(t, smallConfig(mem.Crash()))
			again.consumeRange(15, 25)
			if s := again.Stats(); s.DamagedRecords+int64(s.SetAside) > 0 {
				t.Errorf("after a restart: %+v", s)
			}
			again.close()
			l.close()
		})
	}
}

// The overdue write and its repetition both reach the disk.
func TestCloseDuringAStallStoresEachRecordOnce(t *testing.T) {
	for before := range 12 {
		synctest.Test(t, func(t *testing.T) {
			mem := vfs.NewMem()
			freezer := &vfstest.Freezer{FS: mem}
			l := openQueue(t, smallConfig(vfs.WithTimeout(freezer)))
			for n := range before {
				l.appendRange(n, n+1)
			}

			time.AfterFunc(30*time.Second, freezer.Freeze())
			for n := before; n < 20; n++ {
				l.appendRange(n, n+1)
			}
			l.close()

			again := openQueue(t, smallConfig(mem))
			again.consumeRange(0, 20)
			again.close()
		})
	}
}
