package queue

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/base/vfs"
)

func newRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 7)) }

var errCut = errors.New("cut")

// A workloadResult is the progress of runWorkload when the disk failed.
type workloadResult struct {
	tried      int // records given to Append
	committed  int // tried records that Append wrote to disk
	synced     int // committed records at the last successful maintenance
	acked      int // all lower records are acked
	ackWritten int // acked records at the last Ack that wrote the cursor
	persisted  int // acked records at the last successful maintenance
}

// runWorkload appends, reads, acks, maintains and reopens a queue until the disk fails. It is
// deterministic.
func runWorkload(t *testing.T, disk *vfs.Mem) (s workloadResult) {
	cfg := smallConfig(disk)
	l := openQueue(t, cfg)
	healthy := func() bool { return l.Stats().Degraded == nil }
	for step := range 30 {
		n := 1 + step%3
		s.tried += n
		if err := l.Append(makeRecords(s.tried-n, n)...); err == nil && healthy() {
			s.committed = s.tried
		}
		for range 2 {
			if e, ok := l.TryNext(); ok {
				l.Ack(e.Seq)
				s.acked = numberOf(t, e.Record) + 1
			}
			if healthy() {
				s.ackWritten = s.acked
			}
		}
		if step%4 == 3 {
			l.repairAndMaintain()
			if healthy() {
				s.synced, s.persisted = s.committed, s.acked
			}
		}
		if step%11 == 10 {
			if err := l.Close(); err == nil && healthy() {
				s.synced, s.persisted = s.committed, s.acked
			}
			l = openQueue(t, cfg)
		}
		if !healthy() {
			break // the disk has failed
		}
	}
	_ = l.Close() // the disk may have failed
	return s
}

func makeRecords(from, n int) (recs []Record) {
	for i := range n {
		recs = append(recs, makeRecord(from+i))
	}
	return recs
}

// failDiskAt makes the n-th next change to the disk fail, and all operations after it. If that
// change is a write, keep bytes are written. The results are set when the failure occurs; length is
// the size of the write.
func failDiskAt(disk *vfs.Mem, n, keep int) (cut *bool, length *int) {
	cut, length = new(bool), new(int)
	disk.Intercept(func(op vfs.Op) error {
		if *cut {
			return errCut
		}
		if !op.Changes() && op.Kind != vfs.Sync && op.Kind != vfs.SyncDir {
			return nil
		}
		n--
		if n >= 0 {
			return nil
		}
		*cut, *length = true, op.Len
		return vfs.Short{N: min(keep, op.Len), Err: errCut}
	})
	return cut, length
}

// forEachCrashPoint runs the workload with a failure at each change and inside each write, and
// calls f with the resulting disk. With -short it skips some changes.
func forEachCrashPoint(t *testing.T, f func(n, keep int, disk *vfs.Mem, s workloadResult)) {
	step := 300 / scaleRounds(t, 300)
	for n := 0; ; n += step {
		keeps := []int{0}
		for i := 0; i < len(keeps); i++ {
			disk := vfs.NewMem()
			cut, length := failDiskAt(disk, n, keeps[i])
			s := runWorkload(t, disk)
			if !*cut {
				if n < 80 {
					t.Fatalf("the workload has only %d changes", n)
				}
				return
			}
			if i == 0 && *length > 0 {
				keeps = pickWriteOffsets(*length)
			}
			disk.Intercept(nil)
			f(n, keeps[i], disk, s)
		}
	}
}

// pickWriteOffsets returns offsets in a write of n bytes: around headers and at both ends.
func pickWriteOffsets(n int) []int {
	keeps := []int{0, 1, 4, 27, 31, headerBytes - 1, headerBytes, headerBytes + 1, n / 3, n / 2, n - 1, n}
	keeps = slices.DeleteFunc(keeps, func(k int) bool { return k > n })
	slices.Sort(keeps)
	return slices.Compact(keeps)
}

// After a kill at any write, the queue holds all committed, unacked records, complete and in order,
// and possibly the records being appended. Acked records are repeated only after a torn cursor
// write, which a kill alone does not cause, and then only back to the last maintenance.
func TestKillAnywhereYieldsPrefix(t *testing.T) {
	forEachCrashPoint(t, func(n, keep int, disk *vfs.Mem, s workloadResult) {
		ackWritten := s.ackWritten
		if keep > 0 && keep < slotBytes {
			ackWritten = s.persisted
		}
		l := openQueue(t, smallConfig(disk.Crash()))
		got, seqs := l.drain()
		from, to := s.tried, s.tried
		if len(got) > 0 {
			from, to = got[0], got[len(got)-1]+1
		}
		if (len(got) == 0 && s.acked < s.committed) || (from > s.acked && len(got) > 0) || from < ackWritten || to < s.committed {
			t.Fatalf("cut at %d, %d bytes in: got %d to %d of %+v", n, keep, from, to, s)
		}
		if d := cmp.Diff(makeRange(from, to), got); d != "" {
			t.Fatalf("cut at %d, %d bytes in (-want +got):\n%s", n, keep, d)
		}
		if st := l.Stats(); st.DamagedBytes != 0 || st.SetAside != 0 || st.Records != int64(len(got)) {
			t.Fatalf("cut at %d, %d bytes in: %+v with %d records", n, keep, st, len(got))
		}
		checkStillUsable(t, l, seqs)
	})
}

// checkStillUsable acks seqs and checks that the queue appends, delivers and reopens normally.
func checkStillUsable(t *testing.T, l testQueue, seqs []uint64) {
	t.Helper()
	for _, s := range seqs {
		l.Ack(s)
	}
	l.appendRange(1000, 1010)
	l.consumeRange(1000, 1010)
	l.close()
	l = openQueue(t, l.cfg)
	if s := l.Stats(); s.Records != 0 || s.Degraded != nil {
		t.Fatalf("after a clean close: %+v", s)
	}
	l.consumeRange(0, 0)
	l.close()
}

// A power cut loses no synced, unacked record, and yields no corrupt or reordered record.
func TestSyncedRecordsSurvivePowerCut(t *testing.T) {
	r := newRand(42)
	forEachCrashPoint(t, func(n, keep int, disk *vfs.Mem, s workloadResult) {
		for range 3 {
			l := openQueue(t, smallConfig(disk.PowerCut(r)))
			got, seqs := l.drain()
			if !slices.IsSorted(got) || len(slices.Compact(slices.Clone(got))) != len(got) {
				t.Fatalf("cut at %d, %d bytes in: out of order: %v", n, keep, got)
			}
			for want := s.acked; want < s.synced; want++ {
				if !slices.Contains(got, want) {
					t.Fatalf("cut at %d, %d bytes in: record %d is lost; got %v of %+v", n, keep, want, got, s)
				}
			}
			checkStillUsable(t, l, seqs)
		}
	})
}
