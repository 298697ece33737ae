package queue

import (
	"errors"
	"fmt"
	"testing"

	"github.com/divvy-collector/divvy/vfs"
)

func TestBudgetIsKeptAtTheCostOfTheLargestLog(t *testing.T) {
	const limit = 200_000
	disk, budget := vfs.NewMem(), NewBudget(limit)
	var logs []logAt
	for i := range 20 {
		l := open(t, Config{FS: disk, Dir: fmt.Sprint("q", i), Budget: budget})
		defer l.Close()
		logs = append(logs, l)
	}
	check := func(limit int64) {
		t.Helper()
		sum := int64(0)
		for _, l := range logs {
			l.upkeep()
			sum += l.Stats().DiskBytes
		}
		if sum > limit || sum < limit/2 {
			t.Errorf("%d bytes on disk; want at most %d and more than half of that", sum, limit)
		}
	}
	for n := range 5000 {
		logs[0].append(n, n+1)
	}
	check(limit)
	for i, l := range logs[1:] {
		if l.append(0, 20); l.Stats().DroppedRecords > 0 {
			t.Errorf("the small log %d has dropped records", i+1)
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
		l := open(t, small(disk))
		if err := errors.Join(l.Append(Record{Kind: 255, Written: written, Barrier: barrier}), l.Close()); err != nil {
			t.Fatal(err)
		}
		l = open(t, small(disk))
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
	l := open(t, small(disk))
	defer l.Close()
	disk.Intercept(func(op vfs.Op) error {
		if op.Kind == vfs.Write {
			return errors.New("no space left")
		}
		return nil
	})
	if err := l.AppendToDisk(numbered(1)); !errors.Is(err, ErrDisk) || l.Stats().Records != 0 {
		t.Errorf("got %v and %d records; want ErrDisk and none", err, l.Stats().Records)
	}
	if l.append(2, 3); l.Sync() == nil {
		t.Error("Sync succeeds while a record is in memory only")
	}
	disk.Intercept(nil)
	if err := l.Sync(); err != nil {
		t.Error(err)
	}
}
