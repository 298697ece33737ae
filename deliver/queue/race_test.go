package queue

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
)

// With four appenders, a consumer, three acking goroutines and Run, each record is delivered once,
// in order per appender.
func TestConcurrentUseLosesNoRecords(t *testing.T) {
	const appenders, each = 4, 200
	l := openQueue(t, Config{
		FS: vfs.NewMem(), Dir: "q", SegmentBytes: 20_000, MaxBytes: 1 << 30, SyncEvery: time.Millisecond,
	})
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	acks := make(chan Entry, 16)
	for lane := range appenders {
		wg.Go(func() {
			for i := range each {
				r := Record{Lane: uint16(lane), Items: uint32(i), Payload: make([]byte, 50+i)}
				r.Payload[49] = byte(i)
				if err := l.Append(r); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wg.Go(func() {
		defer cancel()
		defer close(acks)
		forwardRecords(ctx, t, l.Queue, appenders*each, acks)
	})
	for range 3 {
		wg.Go(func() {
			for e := range acks {
				if len(e.Payload) != 50+int(e.Items) || e.Payload[49] != byte(e.Items) {
					t.Errorf("payload of record %d changed before it was acked", e.Items)
				}
				l.Ack(e.Seq)
				l.Stats()
			}
		})
	}
	wg.Go(func() { l.Run(ctx) })
	wg.Wait()
	l.close()
	if s := l.Stats(); s.Records != 0 || s.InFlight != 0 || s.Degraded != nil {
		t.Errorf("%+v", s)
	}
}

// forwardRecords sends n records to acks and checks the order in each lane.
func forwardRecords(ctx context.Context, t *testing.T, l *Queue, n int, acks chan<- Entry) {
	next := map[uint16]uint32{}
	for range n {
		e, err := l.Next(ctx)
		if err != nil || e.Items != next[e.Lane] {
			t.Errorf("lane %d: got %d, %v; want %d", e.Lane, e.Items, err, next[e.Lane])
			return
		}
		next[e.Lane]++
		acks <- e
	}
}

// While the directory of a busy queue is deleted repeatedly, each record is delivered once and in
// order, or counted as lost.
func TestDeletionUnderLoadCountsEveryLostRecord(t *testing.T) {
	const records = 3000
	disk := vfs.NewMem()
	l := openQueue(t, Config{FS: disk, Dir: "q", SegmentBytes: 5000, MaxBytes: 1 << 30, SyncEvery: time.Millisecond})
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { l.Run(ctx) })
	wg.Go(func() {
		for n := range records {
			if err := l.Append(makeRecord(n)); err != nil {
				t.Error(err)
			}
			if n%500 == 250 {
				disk.RemoveAll("q")
			}
		}
	})
	delivered, last := int64(0), -1
	for delivered+l.Stats().DamagedRecords < records {
		e, ok := l.TryNext()
		if !ok {
			runtime.Gosched()
			continue
		}
		n := numberOf(t, e.Record)
		if n <= last {
			t.Fatalf("record %d comes after %d", n, last)
		}
		delivered, last = delivered+1, n
		wg.Go(func() { l.Ack(e.Seq) })
	}
	cancel()
	wg.Wait()
	l.repairAndMaintain()
	if s := l.Stats(); s.Records != 0 || delivered+s.DamagedRecords != records {
		t.Errorf("%d of %d records came: %+v", delivered, records, s)
	}
	l.close()
	if n := disk.OpenFiles(); n != 0 {
		t.Errorf("%d files stay open", n)
	}
}
