package queue

import (
	"errors"
	"fmt"
	"testing"

	"github.com/divvy-collector/divvy/base/vfs"
)

func TestBudgetDropsFromLargestQueue(t *testing.T) {
	const limit = 200_000
	disk, budget := vfs.NewMem(), NewBudget(limit)
	var queues []testQueue
	for i := range 20 {
		l := openQueue(t, Config{FS: disk, Dir: fmt.Sprint("q", i), Budget: budget})
		defer l.Close()
		queues = append(queues, l)
	}
	check := func(limit int64) {
		t.Helper()
		sum := int64(0)
		for _, l := range queues {
			l.runMaintenance()
			sum += l.Stats().DiskBytes
		}
		if sum > limit || sum < limit/2 {
			t.Errorf("%d bytes on disk; want at most %d and more than half of that", sum, limit)
		}
	}
	for n := range 5000 {
		queues[0].appendRange(n, n+1)
	}
	check(limit)
	for i, l := range queues[1:] {
		l.appendRange(0, 20)
		if l.Stats().DroppedRecords > 0 {
			t.Errorf("the small queue %d has dropped records", i+1)
		}
	}
	check(limit)
	budget.SetLimit(limit / 2)
	check(limit / 2)
}

func TestWriteTimeAndBarrierAreStored(t *testing.T) {
	const now = 1_800_000_000_000
	f := func(written, barrier, wantBarrier int64) {
		t.Helper()
		disk := vfs.NewMem()
		l := openQueue(t, smallConfig(disk))
		if err := errors.Join(l.Append(Record{Kind: 255, Written: written, Barrier: barrier}), l.Close()); err != nil {
			t.Fatal(err)
		}
		l = openQueue(t, smallConfig(disk))
		defer l.Close()
		if e, _ := l.TryNext(); e.Kind != 255 || e.Written != written || e.Barrier != wantBarrier {
			t.Errorf("read %+v; want written %d and barrier %d", e.Record, written, wantBarrier)
		}
	}
	f(0, 0, 0)
	f(now, 0, 0)
	f(now, now, now)
	f(now, now-16_000, now-16_000)
	f(now, now-60_000, now-maxBarrierAge)
}

func TestAppendToDiskKeepsNothingInMemory(t *testing.T) {
	disk := vfs.NewMem()
	l := openQueue(t, smallConfig(disk))
	defer l.Close()
	disk.Intercept(func(op vfs.Op) error {
		if op.Kind == vfs.Write {
			return errors.New("no space left")
		}
		return nil
	})
	if err := l.AppendToDisk(makeRecord(1)); !errors.Is(err, ErrDisk) || l.Stats().Records != 0 {
		t.Errorf("got %v and %d records; want ErrDisk and none", err, l.Stats().Records)
	}
	l.appendRange(2, 3)
	if l.Sync() == nil {
		t.Error("Sync succeeds while a record is in memory only")
	}
	disk.Intercept(nil)
	if err := l.Sync(); err != nil {
		t.Error(err)
	}
}
