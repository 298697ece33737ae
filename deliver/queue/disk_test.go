package queue

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
)

// failWhile returns an intercept that fails matching operations while on is set.
func failWhile(on *atomic.Bool, err error, match func(vfs.Op) bool) func(vfs.Op) error {
	return func(op vfs.Op) error {
		if on.Load() && match(op) {
			return err
		}
		return nil
	}
}

// newToggle returns a switch for failWhile.
func newToggle(on bool) *atomic.Bool {
	b := new(atomic.Bool)
	b.Store(on)
	return b
}

// isSegmentWrite matches writes of records and segment headers.
func isSegmentWrite(op vfs.Op) bool {
	return op.Kind == vfs.Write && strings.HasSuffix(op.Name, liveSuffix)
}

// While the disk is full, records are buffered in memory. Run writes them once there is space.
func TestQueueRecoversFromFullDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, full := vfs.NewMem(), newToggle(false)
		disk.Intercept(failWhile(full, vfs.Short{N: 60, Err: syscall.ENOSPC}, isSegmentWrite))
		l := openQueue(t, smallConfig(disk))
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { l.Run(ctx); close(done) }()
		l.appendRange(0, 3)
		full.Store(true)
		began := time.Now()
		l.appendRange(3, 6)
		time.Sleep(5 * time.Second)
		l.appendRange(6, 9)
		s := l.Stats()
		if !errors.Is(s.Degraded, syscall.ENOSPC) || !s.DegradedSince.Equal(began) || s.MemoryBytes == 0 || s.Records != 9 {
			t.Errorf("on a full disk: %+v", s)
		}
		l.consumeRange(0, 7+2)
		if s := l.Stats(); s.MemoryBytes != 0 {
			t.Errorf("all is acked, memory holds %d bytes", s.MemoryBytes)
		}
		l.appendRange(9, 12)
		full.Store(false)
		time.Sleep(2 * time.Second)
		if s := l.Stats(); s.Degraded != nil || s.MemoryBytes != 0 || s.Records != 3 {
			t.Errorf("after recovery: %+v", s)
		}
		l.appendRange(12, 14)
		again := openQueue(t, smallConfig(disk.Crash()))
		again.consumeRange(9, 14)
		again.close()
		cancel()
		<-done
		l.close()
	})
}

// The queue detects that the disk has recovered even if all buffered records were delivered from
// memory and no more are appended.
func TestIdleQueueDetectsDiskRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, full := vfs.NewMem(), newToggle(false)
		disk.Intercept(failWhile(full, syscall.ENOSPC, isSegmentWrite))
		l := openQueue(t, smallConfig(disk))
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { l.Run(ctx); close(done) }()
		l.appendRange(0, 1)
		full.Store(true)
		l.appendRange(1, 3)
		l.consumeRange(0, 3)
		time.Sleep(time.Minute)
		if s := l.Stats(); !errors.Is(s.Degraded, syscall.ENOSPC) || s.MemoryBytes != 0 {
			t.Errorf("the disk is full: %+v", s)
		}
		full.Store(false)
		time.Sleep(2 * probeAfter)
		if s := l.Stats(); s.Degraded != nil {
			t.Errorf("after recovery: %+v", s)
		}
		l.appendRange(3, 5)
		cancel()
		<-done
		l.close()
		again := openQueue(t, smallConfig(disk.Crash()))
		again.consumeRange(3, 5)
		again.close()
	})
}

// A failed deletion is retried until it succeeds.
func TestFailedDeletionIsRetried(t *testing.T) {
	disk, stuck := newFilledDisk(t, 20), newToggle(true)
	before := listFiles(t, disk)
	disk.Intercept(failWhile(stuck, syscall.EACCES, func(op vfs.Op) bool { return op.Kind == vfs.Remove }))
	l := openQueue(t, smallConfig(disk))
	l.consumeRange(0, 20)
	for range 3 {
		l.repairAndMaintain()
		if s := l.Stats(); !errors.Is(s.Degraded, fs.ErrPermission) || s.Segments != 0 {
			t.Errorf("%+v", s)
		}
	}
	stuck.Store(false)
	l.repairAndMaintain()
	if s := l.Stats(); s.Degraded != nil {
		t.Errorf("after recovery: %+v", s)
	}
	if left := listFiles(t, disk); strings.Contains(left, liveSuffix) {
		t.Errorf("files %s; were %s", left, before)
	}
	l.close()
}

func TestMemoryIsBounded(t *testing.T) {
	disk, full := vfs.NewMem(), newToggle(true)
	disk.Intercept(failWhile(full, syscall.ENOSPC, isSegmentWrite))
	l := openQueue(t, smallConfig(disk))
	n, items := 0, int64(0)
	for ; n < 100; n++ {
		if err := l.Append(makeRecord(n)); err != nil {
			if !errors.Is(err, ErrFull) {
				t.Fatal(err)
			}
			items = int64(makeRecord(n).Items)
			break
		}
	}
	if s := l.Stats(); s.MemoryBytes > l.cfg.MaxMemoryBytes || s.RefusedItems != items || s.Records != int64(n) {
		t.Errorf("after %d records: %+v", n, s)
	}
	l.consumeRange(0, n)
	l.appendRange(n, n+2)
	if err := l.Close(); err == nil || !strings.Contains(err.Error(), "2 records") || !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("close with unwritten records: %v", err)
	}
}

// On a read-only disk the queue opens, delivers the existing records and buffers new ones in
// memory. No file is deleted.
func TestReadOnlyDiskIsReadAndNotWritten(t *testing.T) {
	disk := newFilledDisk(t, 20)
	before := listFiles(t, disk)
	ro := newToggle(true)
	disk.Intercept(failWhile(ro, syscall.EROFS, vfs.Op.Changes))
	l := openQueue(t, smallConfig(disk))
	if s := l.Stats(); !errors.Is(s.Degraded, syscall.EROFS) || s.Records != 20 {
		t.Errorf("%+v", s)
	}
	l.appendRange(20, 23)
	l.consumeRange(0, 23)
	l.repairAndMaintain()
	if got := listFiles(t, disk); got != before {
		t.Errorf("files %s; were %s", got, before)
	}
	l.appendRange(23, 25)
	ro.Store(false)
	l.repairAndMaintain()
	if s := l.Stats(); s.Degraded != nil || s.MemoryBytes != 0 {
		t.Errorf("after recovery: %+v", s)
	}
	l.close()
	l = openQueue(t, smallConfig(disk))
	l.consumeRange(23, 25)
	l.close()
}

// A directory that cannot be created behaves like an empty, read-only one.
func TestDirectoryCreationIsRetried(t *testing.T) {
	disk, ro := vfs.NewMem(), newToggle(true)
	disk.Intercept(failWhile(ro, syscall.EROFS, vfs.Op.Changes))
	l := openQueue(t, smallConfig(disk))
	l.appendRange(0, 5)
	l.repairAndMaintain()
	ro.Store(false)
	l.repairAndMaintain()
	l.close()
	l = openQueue(t, smallConfig(disk))
	l.consumeRange(0, 5)
	l.close()
}

// A directory that cannot be listed may hold records that must not be overwritten, so the queue
// uses only memory.
func TestUnlistableDirectoryIsNotTouched(t *testing.T) {
	disk, broken := newFilledDisk(t, 5), newToggle(true)
	disk.Intercept(failWhile(broken, fs.ErrPermission, func(op vfs.Op) bool { return op.Kind == vfs.List }))
	l := openQueue(t, smallConfig(disk))
	l.appendRange(100, 103)
	l.consumeRange(100, 103)
	l.repairAndMaintain()
	if s := l.Stats(); !errors.Is(s.Degraded, fs.ErrPermission) {
		t.Errorf("%+v", s)
	}
	l.close()
	broken.Store(false)
	l = openQueue(t, smallConfig(disk))
	l.consumeRange(0, 5)
	l.close()
}

// A queue does not write if another one locked the directory while it was unavailable.
func TestLateLockIsRespected(t *testing.T) {
	disk, broken := vfs.NewMem(), newToggle(true)
	disk.Intercept(failWhile(broken, syscall.EROFS, vfs.Op.Changes))
	late := openQueue(t, smallConfig(disk))
	broken.Store(false)
	l := openQueue(t, smallConfig(disk))
	l.appendRange(0, 3)
	late.appendRange(50, 52)
	late.repairAndMaintain()
	if s := late.Stats(); !errors.Is(s.Degraded, ErrLocked) || s.MemoryBytes == 0 {
		t.Errorf("%+v", s)
	}
	l.consumeRange(0, 3)
	l.close()
	late.repairAndMaintain()
	late.consumeRange(50, 52)
	late.close()
}

func TestUnreadablePageLosesOnlyItsRecords(t *testing.T) {
	disk := vfs.NewMem()
	cfg := smallConfig(disk)
	cfg.SegmentBytes = 100_000
	l := openQueue(t, cfg)
	for n := range 200 {
		l.appendRange(n, n+1)
	}
	l.close()
	broken := newToggle(true)
	disk.Intercept(failWhile(broken, syscall.EIO, func(op vfs.Op) bool {
		const bad = 2*pageBytes + 100
		return op.Kind == vfs.Read && op.Off <= bad && op.Off+int64(op.Len) > bad
	}))
	l = openQueue(t, cfg)
	got, seqs := l.drain()
	if len(got) < 140 || len(got) >= 200 || got[0] != 0 || got[len(got)-1] != 199 {
		t.Errorf("read %d records: %v", len(got), got)
	}
	for _, s := range seqs {
		l.Ack(s)
	}
	if s := l.Stats(); s.DamagedRecords == 0 || s.DamagedBytes < pageBytes/2 || s.Records != 0 {
		t.Errorf("%+v", s)
	}
	l.close()
	if got := listFiles(t, disk); !strings.Contains(got, "0000000001.damaged") {
		t.Errorf("files %s", got)
	}
}

// A file that cannot be opened is kept, even when the cursor has passed it.
func TestUnreadableFileIsKept(t *testing.T) {
	disk, broken := newFilledDisk(t, 20), newToggle(true)
	name := segmentFiles(t, disk)[1]
	disk.Intercept(failWhile(broken, fs.ErrPermission, func(op vfs.Op) bool {
		return op.Kind == vfs.Open && strings.Contains(op.Name, strings.TrimSuffix(name, liveSuffix))
	}))
	l := openQueue(t, smallConfig(disk))
	if s := l.Stats(); s.SetAside != 1 {
		t.Errorf("%+v", s)
	}
	_, seqs := l.drain()
	checkStillUsable(t, l, seqs)
	kept := strings.TrimSuffix(name, liveSuffix) + damagedSuffix
	if got := listFiles(t, disk); !strings.Contains(got, kept) {
		t.Errorf("files %s; want %s", got, kept)
	}
}

// Records that were temporarily unreadable do not displace records appended in the meantime.
func TestRecordsReadLateAreNotMixedUp(t *testing.T) {
	disk, broken := newFilledDisk(t, 20), newToggle(true)
	names := segmentFiles(t, disk)
	last := "q/" + strings.TrimSuffix(names[len(names)-1], liveSuffix)
	disk.Intercept(failWhile(broken, fs.ErrPermission, func(op vfs.Op) bool {
		return op.Kind == vfs.Open && strings.HasPrefix(op.Name, last)
	}))
	l := openQueue(t, smallConfig(disk))
	l.appendRange(20, 30)
	l.close()
	broken.Store(false)
	l = openQueue(t, smallConfig(disk))
	l.consumeRange(0, 30)
	l.close()
}

// Acked segments are deleted to free space even if the disk is too full to write the cursor.
func TestAckedSegmentsAreDeletedDespiteCursorError(t *testing.T) {
	disk, full := newFilledDisk(t, 20), newToggle(false)
	disk.Intercept(failWhile(full, syscall.ENOSPC, func(op vfs.Op) bool { return op.Kind == vfs.Write }))
	l := openQueue(t, smallConfig(disk))
	full.Store(true)
	l.consumeRange(0, 20)
	l.repairAndMaintain()
	if s := l.Stats(); s.Segments != 0 || !errors.Is(s.Degraded, syscall.ENOSPC) {
		t.Errorf("%+v", s)
	}
	l = openQueue(t, smallConfig(disk.Crash())) // the cursor is old, the files are gone
	l.appendRange(20, 22)
	l.consumeRange(20, 22)
	l.close()
}

// The kernel may discard data after a failed sync, so the segment is finished, and the queue is
// degraded until a sync succeeds.
func TestFailedSyncEndsSegment(t *testing.T) {
	disk, broken := vfs.NewMem(), newToggle(true)
	disk.Intercept(failWhile(broken, syscall.EIO, func(op vfs.Op) bool {
		return op.Kind == vfs.Sync && strings.HasSuffix(op.Name, liveSuffix)
	}))
	l := openQueue(t, smallConfig(disk))
	l.appendRange(0, 1)
	l.repairAndMaintain()
	if s := l.Stats(); !errors.Is(s.Degraded, syscall.EIO) {
		t.Errorf("%+v", s)
	}
	broken.Store(false)
	l.appendRange(1, 2)
	l.repairAndMaintain()
	if s := l.Stats(); s.Degraded != nil || s.Segments != 2 {
		t.Errorf("%+v", s)
	}
	l.consumeRange(0, 2)
	broken.Store(true)
	l.appendRange(2, 3)
	l.close()
	if n := disk.OpenFiles(); n != 0 {
		t.Errorf("%d files stay open", n)
	}
}

// After any single failed operation, every record is delivered or reported as lost, and no file
// stays open.
func TestAnyOperationMayFailOnce(t *testing.T) {
	for n := 0; ; n++ {
		disk, count := vfs.NewMem(), n
		disk.Intercept(func(op vfs.Op) error {
			if op.Kind == vfs.Close || op.Kind == vfs.Unlock {
				return nil
			}
			count--
			if count == -1 {
				return syscall.EIO
			}
			return nil
		})
		checkAppendAndReopen(t, disk)
		if open := disk.OpenFiles(); open != 0 {
			t.Errorf("%d files stay open after operation %d has failed", open, n)
		}
		if count >= 0 {
			return
		}
	}
}

// checkAppendAndReopen appends, reads and reopens. One failed read or write may duplicate records
// but must not lose any.
func checkAppendAndReopen(t *testing.T, disk *vfs.Mem) {
	t.Helper()
	seen := map[int]bool{}
	for round := range 3 {
		l, err := Open(smallConfig(disk))
		if err != nil {
			t.Fatal(err)
		}
		for n := range 5 {
			if err := l.Append(makeRecords(10*round+2*n, 2)...); err != nil {
				t.Fatal(err)
			}
		}
		l.repairAndMaintain()
		for range 7 {
			if e, ok := l.TryNext(); ok {
				seen[numberOf(t, e.Record)] = true
				l.Ack(e.Seq)
			}
		}
		if err := l.Close(); err != nil && strings.Contains(err.Error(), "lost") {
			return // the loss was reported
		}
	}
	disk.Intercept(nil)
	l := openQueue(t, smallConfig(disk))
	rest, _ := l.drain()
	for _, n := range rest {
		seen[n] = true
	}
	if s := l.Stats(); len(seen) < 30 && s.SetAside+int(s.DamagedRecords) == 0 && !strings.Contains(listFiles(t, disk), damagedSuffix) {
		t.Fatalf("%d of 30 records came out; files %s", len(seen), listFiles(t, disk))
	}
	l.close()
}

// A failed write can leave complete records in the file. They may be delivered after a restart,
// but must not displace accepted records.
func TestRecordsAfterAPartialWriteAreDelivered(t *testing.T) {
	for written := 0; written < 260; written += 13 {
		for _, restarts := range []bool{false, true} {
			disk := vfs.NewMem()
			l := openQueue(t, smallConfig(disk))
			l.appendRange(0, 1)
			disk.Intercept(failWhile(newToggle(true), vfs.Short{N: written, Err: syscall.ENOSPC}, isSegmentWrite))
			if err := l.AppendToDisk(makeRecords(1, 2)...); !errors.Is(err, ErrDisk) {
				t.Fatalf("got %v; want ErrDisk", err)
			}
			disk.Intercept(nil)
			l.appendRange(10, 12)
			if restarts {
				l.close()
				l = openQueue(t, smallConfig(disk))
			}
			got, tickets := l.drain()
			got = slices.DeleteFunc(got, func(n int) bool { return restarts && (n == 1 || n == 2) })
			for _, ticket := range tickets {
				l.Ack(ticket)
			}
			if !slices.Equal(got, []int{0, 10, 11}) || l.Stats().Watermark != l.End() {
				t.Errorf("%d bytes written, restart %t: got %v and %+v; want [0 10 11], all acked", written, restarts, got, l.Stats())
			}
			l.close()
		}
	}
}

// The receiver is down throughout, so no record is acknowledged before the last start.
func TestAcceptedRecordsSurviveRepeatedPartialWritesAndKills(t *testing.T) {
	disk, want := vfs.NewMem(), []int(nil)
	for first := 10; first < 40; first += 10 {
		l := openQueue(t, smallConfig(disk))
		l.appendRange(first, first+1)
		disk.Intercept(failWhile(newToggle(true), vfs.Short{N: 130, Err: syscall.ENOSPC}, isSegmentWrite))
		if err := l.AppendToDisk(makeRecords(1, 2)...); !errors.Is(err, ErrDisk) {
			t.Fatalf("got %v; want ErrDisk", err)
		}
		disk.Intercept(nil)
		l.appendRange(first+1, first+3)
		disk, want = disk.Crash(), append(want, first, first+1, first+2)
	}
	got, _ := openQueue(t, smallConfig(disk)).drain()
	got = slices.DeleteFunc(got, func(n int) bool { return n < 10 })
	if !slices.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
}
