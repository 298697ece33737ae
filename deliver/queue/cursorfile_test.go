package queue

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/divvy-collector/divvy/base/vfs"
)

func isCursorWrite(op vfs.Op) bool {
	return op.Kind == vfs.Write && strings.HasSuffix(op.Name, "/cursor")
}

// A record whose Ack has returned is not repeated after a kill.
func TestKillRepeatsNoAckedRecord(t *testing.T) {
	disk := vfs.NewMem()
	l := openQueue(t, smallConfig(disk))
	l.appendRange(0, 20)
	_, seqs := l.drain()
	next := func(want int) {
		t.Helper()
		again := openQueue(t, smallConfig(disk.Crash()))
		again.consumeRange(want, 20)
		again.close()
	}
	next(0)
	l.Ack(seqs[0])
	next(1)
	l.Ack(seqs[2], seqs[1], seqs[5])
	next(3)
	l.Ack(seqs[4])
	l.Ack(seqs[4], seqs[3])
	next(6)
	l.Ack(seqs[6:]...)
	next(20)
	l.close()
}

// An Ack causes one write for any number of records, and none while an older record is in flight.
func TestAckWritesCursorOnce(t *testing.T) {
	disk, writes := vfs.NewMem(), 0
	l := openQueue(t, smallConfig(disk))
	f := func(want int, seqs ...uint64) {
		t.Helper()
		writes = 0
		l.Ack(seqs...)
		if writes != want {
			t.Errorf("ack of %v: %d writes; want %d", seqs, writes, want)
		}
	}
	l.appendRange(0, 20)
	_, seqs := l.drain()
	disk.Intercept(func(op vfs.Op) error {
		if !isCursorWrite(op) {
			t.Errorf("ack does %s", op)
		}
		writes++
		return nil
	})
	f(0)
	f(0, 1<<40)
	f(1, seqs[:5]...)
	f(0, seqs[:5]...)
	f(0, seqs[6:10]...)
	f(1, seqs[5])
	disk.Intercept(nil)
	l.close()
}

// Only one slot is written between two syncs, so the other one is valid after a power cut.
func TestSyncedSlotIsNotOverwritten(t *testing.T) {
	disk := vfs.NewMem()
	l := openQueue(t, smallConfig(disk))
	written := map[int64]bool{}
	disk.Intercept(func(op vfs.Op) error {
		if isCursorWrite(op) {
			written[op.Off] = true
		}
		return nil
	})
	r := newRand(5)
	for n := range 200 {
		l.appendRange(n, n+1)
		l.consumeRange(n, n+1)
		if r.IntN(5) > 0 {
			continue
		}
		if len(written) != 1 {
			t.Fatalf("slots written without a sync between them: %v", written)
		}
		damaged := disk.Crash()
		editFile(t, damaged, "q/cursor", func(b []byte) []byte {
			for off := range written {
				clear(b[off : off+slotBytes])
			}
			return b
		})
		again := openQueue(t, smallConfig(damaged))
		if s := again.Stats(); s.DamagedRecords+int64(s.SetAside) > 0 || strings.Contains(listFiles(t, damaged), "cursor.damaged") {
			t.Fatalf("after record %d: %+v, files %s", n, s, listFiles(t, damaged))
		}
		again.close()
		l.repairAndMaintain()
		clear(written)
	}
	l.close()
}

// Concurrent acks leave the newest watermark in the cursor and never move it backwards.
func TestConcurrentAcksMoveCursorForward(t *testing.T) {
	const records = 2000
	disk := vfs.NewMem()
	l := openQueue(t, Config{FS: disk, Dir: "q"})
	l.appendRange(0, records)
	_, seqs := l.drain()
	inFile := func() uint64 {
		c, ok := decodeCursor(readContent(t, disk, "q/cursor"))
		if !ok {
			t.Error("no slot is valid")
		}
		return c.watermark
	}
	var acks sync.WaitGroup
	for lane := range 4 {
		acks.Go(func() {
			for i := lane; i < records; i += 4 {
				l.Ack(seqs[i])
			}
		})
	}
	done := make(chan struct{})
	var others sync.WaitGroup
	repeat := func(f func()) {
		others.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
					f()
				}
			}
		})
	}
	last := uint64(0)
	repeat(func() {
		now := inFile()
		if now < last {
			t.Errorf("the cursor goes back from %d to %d", last, now)
		}
		last = now
	})
	repeat(l.repairAndMaintain)
	acks.Wait()
	close(done)
	others.Wait()
	if got, want := inFile(), l.Stats().Watermark; got != want || want != seqs[records-1]+1 {
		t.Errorf("cursor at %d; want %d", got, want)
	}
	l.close()
}

// A failed cursor write is retried once a second, not at each ack, and is logged once.
func TestAcksDoNotRetryFailedCursorWrite(t *testing.T) {
	disk := vfs.NewMem()
	full := true
	attempts := 0
	var out bytes.Buffer
	cfg := smallConfig(disk)
	cfg.Log = slog.New(slog.NewTextHandler(&out, nil))
	l := openQueue(t, cfg)
	l.appendRange(0, 100)
	_, seqs := l.drain()
	disk.Intercept(func(op vfs.Op) error {
		if !full || !isCursorWrite(op) {
			return nil
		}
		attempts++
		return syscall.ENOSPC
	})
	for i, seq := range seqs[:90] {
		l.Ack(seq)
		if i%30 == 29 {
			l.repairAndMaintain()
		}
	}
	if lines := strings.Count(out.String(), "\n"); attempts != 4 || lines != 1 {
		t.Errorf("%d write attempts; log:\n%s", attempts, out.String())
	}
	full = false
	l.repairAndMaintain()
	l.Ack(seqs[90])
	again := openQueue(t, smallConfig(disk.Crash()))
	again.consumeRange(91, 100)
	again.close()
	l.Ack(seqs[91:]...)
	l.close()
}

// The cursor does not pass damage until the file is quarantined. Otherwise the next process would
// delete the file as fully acked.
func TestCursorWaitsForQuarantine(t *testing.T) {
	disk := newFilledDisk(t, 20)
	editFile(t, disk, "q/0000000001.log", func(b []byte) []byte {
		b[segmentHeaderBytes+headerBytes+3] ^= 1 // payload of record 0
		return b
	})
	l := openQueue(t, smallConfig(disk))
	l.consumeRange(1, 20)
	killed := disk.Crash()
	again := openQueue(t, smallConfig(killed))
	again.consumeRange(1, 20)
	again.close()
	if got := listFiles(t, killed); !strings.Contains(got, "0000000001.damaged") {
		t.Errorf("damage was deleted: %s", got)
	}
	l.close()
}
