package queue

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/base/vfs"
)

func TestLastReturnsAckedRecordsAfterCrash(t *testing.T) {
	disk := vfs.NewMem()
	l := openQueue(t, smallConfig(disk))
	const n = 40
	l.appendRange(0, n)
	l.consumeRange(0, n)
	l = openQueue(t, smallConfig(disk.Crash()))
	last := func(maxBytes int64) (list []int) {
		l.Last(maxBytes, func(r Record) { list = append(list, numberOf(t, r)) })
		return list
	}
	all := last(1 << 20)
	for i, got := range all {
		if got != all[0]+i {
			t.Fatalf("records %v are out of order", all)
		}
	}
	if len(all) == 0 || all[len(all)-1] != n-1 {
		t.Fatalf("got records %v; want the last to be %d", all, n-1)
	}
	size := headerBytes + int64(len(makeRecord(n-1).Payload))
	for want, maxBytes := range map[int]int64{0: 0, 1: size, 2: size + headerBytes + int64(len(makeRecord(n-2).Payload))} {
		if got := last(maxBytes); (!cmp.Equal(got, all[len(all)-want:]) && want > 0) || len(got) != want {
			t.Errorf("the last %d bytes have records %v; want %v", maxBytes, got, all[len(all)-want:])
		}
	}
	l.repairAndMaintain()
	l.appendRange(n, n+1)
	if got := last(1 << 20); len(got) != 1 || got[0] != n {
		t.Errorf("got records %v; want only the new one", got)
	}
	l.close()
}
