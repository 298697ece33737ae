package queue

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/base/vfs"
)

// newLoggingConfig returns a configuration that logs to out.
func newLoggingConfig(fs vfs.FS) (cfg Config, out *bytes.Buffer) {
	cfg, out = smallConfig(fs), new(bytes.Buffer)
	cfg.Log = slog.New(slog.NewTextHandler(out, nil))
	return cfg, out
}

// checkOneErrorLogged fails the test unless out has exactly one error and contains text.
func checkOneErrorLogged(t *testing.T, out *bytes.Buffer, text string) {
	t.Helper()
	if got := out.String(); strings.Count(got, "level=ERROR") != 1 || !strings.Contains(got, text) {
		t.Errorf("log output:\n%s\nwant one error with %q", got, text)
	}
}

// Within four seconds, a running queue logs the deletion of its directory and recreates it. The
// active segment is restored, and later records also survive a restart.
func TestLogSurvivesDeletedDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewMem()
		cfg, out := newLoggingConfig(disk)
		cfg.SegmentBytes = 10_000 // one segment
		l := openQueue(t, cfg)
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { l.Run(ctx); close(done) }()
		l.appendRange(0, 10)
		time.Sleep(time.Minute + time.Second/2) // between two rounds
		disk.RemoveAll("q")
		l.appendRange(10, 12)
		synctest.Sleep(deletionCheckRounds * time.Second)
		checkOneErrorLogged(t, out, "dir=q files=3 lost_records=0")
		l.appendRange(12, 20)
		again := openQueue(t, smallConfig(disk.Crash()))
		again.consumeRange(0, 20)
		again.close()
		l.consumeRange(0, 20)
		synctest.Sleep(time.Hour)
		checkOneErrorLogged(t, out, "")
		cancel()
		<-done
		l.close()
		if s := l.Stats(); s.Degraded != nil || s.DamagedRecords != 0 || disk.OpenFiles() != 0 {
			t.Errorf("%+v, %d open files", s, disk.OpenFiles())
		}
	})
}

// A deleted segment that is being read is delivered to its end. The other deleted segments are
// counted as lost.
func TestDeletedSegmentsAreLostUnlessOpen(t *testing.T) {
	disk := newFilledDisk(t, 40)
	cfg, out := newLoggingConfig(disk)
	l := openQueue(t, cfg)
	second := l.index.segs[1].first
	e, _ := l.TryNext()
	l.Ack(e.Seq)
	for _, name := range segmentFiles(t, disk) {
		if err := disk.Remove("q/" + name); err != nil {
			t.Fatal(err)
		}
	}
	l.repairAndMaintain()
	last := int(second - 1) // record 0 has the number 1
	lost := int64(40 - last)
	checkOneErrorLogged(t, out, "dir=q")
	if s := l.Stats(); s.DamagedRecords != lost || s.Records != int64(last-1) {
		t.Errorf("%d records should be lost: %+v", lost, s)
	}
	l.appendRange(40, 45)
	got, seqs := l.drain()
	if d := cmp.Diff(append(makeRange(1, last), makeRange(40, 45)...), got); d != "" {
		t.Errorf("records (-want +got):\n%s", d)
	}
	l.Ack(seqs...)
	l.close()
	if n := disk.OpenFiles(); n != 0 {
		t.Errorf("%d files stay open", n)
	}
}

// A deleted segment that is too large for the cache and cannot be restored to a full disk is read
// from the writer's open file, even if Next returns to it repeatedly.
func TestDeletedSegmentIsReadFromOpenFile(t *testing.T) {
	disk, full := vfs.NewMem(), newToggle(false)
	disk.Intercept(failWhile(full, vfs.Short{N: 60, Err: syscall.ENOSPC}, isSegmentWrite))
	l := openQueue(t, Config{FS: disk, Dir: "q", MaxBytes: 1 << 30})
	big := make([]byte, 300<<10)
	add := func(from, to int) {
		for i := from; i < to; i++ {
			if err := l.Append(Record{Items: uint32(i), Payload: big}); err != nil {
				t.Fatal(err)
			}
		}
	}
	take := func(from, to int) {
		t.Helper()
		for i := from; i < to; i++ {
			e, ok := l.TryNext()
			if !ok || e.Items != uint32(i) {
				t.Fatalf("got record %d, %v; want %d", e.Items, ok, i)
			}
			l.Ack(e.Seq)
		}
	}
	add(0, 40)
	take(0, 5)
	disk.RemoveAll("q")
	full.Store(true)
	l.repairAndMaintain()
	full.Store(false)
	take(5, 38)
	add(40, 80)
	take(38, 80)
	l.repairAndMaintain()
	if s := l.Stats(); s.DamagedRecords != 0 || s.Records != 0 || s.Segments != 1 {
		t.Errorf("%+v", s)
	}
	l.close()
	if n := disk.OpenFiles(); n != 0 {
		t.Errorf("%d files stay open", n)
	}
}

// Close reports the records that only this process could have delivered.
func TestCloseReportsDeletedRecords(t *testing.T) {
	disk := vfs.NewMem()
	full := newToggle(true)
	l := openQueue(t, smallConfig(disk))
	l.appendRange(0, 3)
	disk.RemoveAll("q")
	disk.Intercept(failWhile(full, syscall.ENOSPC, isSegmentWrite))
	l.repairAndMaintain()
	full.Store(false)
	l.appendRange(3, 5)
	if err := l.Close(); !errors.Is(err, errFileDeleted) || !strings.Contains(err.Error(), "3 records") {
		t.Errorf("close: %v", err)
	}
	l = openQueue(t, smallConfig(disk))
	l.consumeRange(3, 5)
	l.close()
}

// A deleted cursor is recreated, so acked records are not repeated.
func TestDeletedCursorIsRecreated(t *testing.T) {
	disk := vfs.NewMem()
	cfg, out := newLoggingConfig(disk)
	l := openQueue(t, cfg)
	l.appendRange(0, 10)
	_, seqs := l.drain()
	l.Ack(seqs[:4]...)
	if err := disk.Remove("q/cursor"); err != nil {
		t.Fatal(err)
	}
	l.repairAndMaintain()
	l.Ack(seqs[4])
	checkOneErrorLogged(t, out, "files=1 lost_records=0")
	again := openQueue(t, smallConfig(disk.Crash()))
	again.consumeRange(5, 10)
	again.close()
	l.Ack(seqs...)
	l.close()
}

func TestDeletedLockIsReacquired(t *testing.T) {
	disk := vfs.NewMem()
	cfg, out := newLoggingConfig(disk)
	l := openQueue(t, cfg)
	if err := disk.Remove("q/lock"); err != nil {
		t.Fatal(err)
	}
	l.repairAndMaintain()
	checkOneErrorLogged(t, out, "files=1 lost_records=0")
	if _, err := Open(smallConfig(disk)); !errors.Is(err, ErrLocked) {
		t.Errorf("second Open: %v", err)
	}
	l.appendRange(0, 3)
	l.consumeRange(0, 3)
	l.close()
}

// If another process locks the directory after the lock file was deleted, the first queue stops
// writing and delivers from memory.
func TestDirectoryBelongsToLatestLockHolder(t *testing.T) {
	disk := vfs.NewMem()
	l := openQueue(t, smallConfig(disk))
	l.appendRange(0, 3)
	if err := disk.Remove("q/lock"); err != nil {
		t.Fatal(err)
	}
	other := openQueue(t, smallConfig(disk))
	l.repairAndMaintain()
	if s := l.Stats(); !errors.Is(s.Degraded, ErrLocked) {
		t.Errorf("%+v", s)
	}
	disk.Intercept(func(op vfs.Op) error {
		if op.Changes() {
			t.Errorf("a queue without its lock does %s", op)
		}
		return nil
	})
	l.appendRange(50, 52)
	got, seqs := l.drain()
	if d := cmp.Diff([]int{0, 1, 2, 50, 51}, got); d != "" {
		t.Errorf("records (-want +got):\n%s", d)
	}
	l.Ack(seqs...)
	l.repairAndMaintain()
	l.close()
	disk.Intercept(nil)
	other.appendRange(3, 5)
	other.consumeRange(0, 5)
	other.close()
}

// After random deletions, each record is delivered in order or counted as lost. Records appended
// after the deletion is detected are on disk.
func TestDeletionCountsEveryLostRecord(t *testing.T) {
	for seed := range uint64(scaleRounds(t, 600)) {
		r := newRand(seed)
		disk := vfs.NewMem()
		l := openQueue(t, smallConfig(disk))
		var out []int
		var inflight []uint64
		n := 0
		for range 150 {
			switch k := r.IntN(100); {
			case k < 35:
				l.appendRange(n, n+1+k%4)
				n += 1 + k%4
			case k < 65:
				if e, ok := l.TryNext(); ok {
					out, inflight = append(out, numberOf(t, e.Record)), append(inflight, e.Seq)
				}
			case k < 85 && len(inflight) > 0:
				i := r.IntN(len(inflight))
				l.Ack(inflight[i])
				inflight = slices.Delete(inflight, i, i+1)
			case k < 94:
				l.repairAndMaintain()
			case k < 95:
				disk.RemoveAll("q")
				l.repairAndMaintain() // otherwise the next records would be lost with the process
			case k < 98:
				for name := range strings.FieldsSeq(listFiles(t, disk)) {
					if r.IntN(2) == 0 {
						_ = disk.Remove("q/" + name)
					}
				}
				l.repairAndMaintain()
			}
		}
		killed := openQueue(t, smallConfig(disk.Crash()))
		l.appendRange(n, n+3)
		disk2 := disk.Crash()
		killed.close()
		rest, seqs := l.drain()
		out = append(out, rest...)
		s := l.Stats()
		if !slices.IsSorted(out) || int64(len(out))+s.DamagedRecords != int64(n+3) {
			t.Fatalf("seed %d: %d of %d records came out, %d are counted as lost: %v", seed, len(out), n+3, s.DamagedRecords, out)
		}
		again := openQueue(t, smallConfig(disk2))
		if got, _ := again.drain(); len(got) < 3 || !slices.Equal(got[len(got)-3:], makeRange(n, n+3)) {
			t.Fatalf("seed %d: after a kill there is %v; want %d and on", seed, got, n)
		}
		_ = again.Close()
		l.Ack(append(inflight, seqs...)...)
		if s := l.Stats(); s.Records != 0 || s.Items != 0 {
			t.Fatalf("seed %d: %+v", seed, s)
		}
		l.close()
		if n := disk.OpenFiles(); n != 0 {
			t.Fatalf("seed %d: %d files stay open", seed, n)
		}
	}
}

// A kill while deleted files are being restored leaves an undamaged queue with a prefix of the
// records.
func TestKillDuringRestoreLeavesValidQueue(t *testing.T) {
	for n := 0; ; n++ {
		keeps := []int{0}
		for i := 0; i < len(keeps); i++ {
			disk := vfs.NewMem()
			l := openQueue(t, smallConfig(disk))
			l.appendRange(0, 5)
			l.repairAndMaintain()
			disk.RemoveAll("q")
			cut, length := failDiskAt(disk, n, keeps[i])
			l.repairAndMaintain()
			if i == 0 && *length > 0 {
				keeps = pickWriteOffsets(*length)
			}
			disk.Intercept(nil)
			again := openQueue(t, smallConfig(disk.Crash()))
			got, seqs := again.drain()
			if d := cmp.Diff(makeRange(0, len(got)), got); d != "" || (!*cut && len(got) != 5) {
				t.Fatalf("cut at %d, %d bytes in: got %v", n, keeps[i], got)
			}
			if s := again.Stats(); s.DamagedRecords != 0 || s.SetAside != 0 {
				t.Fatalf("cut at %d, %d bytes in: %+v", n, keeps[i], s)
			}
			checkStillUsable(t, again, seqs)
			l.consumeRange(0, 5) // this process still has them
			if !*cut {
				return
			}
		}
	}
}
