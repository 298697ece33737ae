package queue

import (
	"errors"
	"slices"
	"syscall"
	"testing"

	"github.com/divvy-collector/divvy/base/vfs"
)

// The tests in this file use the parts of a Queue without a Queue.

// recoverParts returns the directory on disk, and an index with its recovered state.
func recoverParts(t *testing.T, disk vfs.FS) (*directory, *index, *recovery) {
	t.Helper()
	x := &index{}
	dir := newDirectory(smallConfig(disk).withDefaults(), x.setFault)
	found, err := recoverDirectory(dir)
	if err := errors.Join(err, disk.MkdirAll(dir.name)); err != nil {
		t.Fatal(err)
	}
	x.loadRecovered(found)
	return dir, x, found
}

// makeGroup returns a pending group with one record.
func makeGroup(seq uint64) *recordGroup {
	g := &recordGroup{buf: appendRecord(nil, makeRecord(0)), refs: 1, first: seq, last: seq}
	assignSeqs(g.buf, seq)
	return g
}

// addInflight appends a record to x and marks it as read.
func addInflight(x *index, seq uint64) {
	g := makeGroup(seq)
	x.pushGroup(g)
	x.markInflight(parseHeader(g.buf), g, nil, false)
}

func TestTailKeepsPendingGroupsUntilAcked(t *testing.T) {
	var tail tailBuffer
	var pool groupPool
	cached, pending := makeGroup(1), makeGroup(2)
	cached.seg = &segment{}
	tail.pushGroup(cached)
	tail.pushGroup(pending)
	f := func(watermark, next uint64, want ...*recordGroup) {
		t.Helper()
		tail.evictGroups(watermark, next, &pool)
		if !slices.Equal(tail.groups, want) || tail.cachedBytes+tail.pendingBytes != int64(len(want)*len(cached.buf)) {
			t.Errorf("got %+v; want %d groups", tail, len(want))
		}
	}
	f(1, 1, cached, pending)
	f(1, 3, pending)
	f(3, 3)
}

func TestIndexWatermarkWaitsForOldestAck(t *testing.T) {
	x := &index{}
	for seq := range uint64(3) {
		addInflight(x, seq+1)
	}
	f := func(seq, watermark uint64, records int64) {
		t.Helper()
		x.ackRecords([]uint64{seq})
		if s := x.snapshotStats(); s.Watermark != watermark || s.Records != records {
			t.Errorf("got %+v; want watermark %d and %d records", s, watermark, records)
		}
	}
	f(2, 1, 2)
	f(2, 1, 2)
	f(1, 3, 1)
	f(3, 4, 0)
}

func TestDirLockStaysDisabledAfterTakeover(t *testing.T) {
	disk := vfs.NewMem()
	dir, _, _ := recoverParts(t, disk)
	first, second := &dirLock{dir: dir}, &dirLock{dir: dir}
	if err := errors.Join(first.acquire(), disk.Remove("q/lock"), second.acquire()); err != nil {
		t.Fatal(err)
	}
	if !first.isDeleted() || !first.replaceFile() {
		t.Error("the takeover was not detected")
	}
	if err := errors.Join(second.close(), first.acquire()); !errors.Is(err, ErrLocked) {
		t.Errorf("got %v; want ErrLocked", err)
	}
}

func TestRecoveryDoesNotModifyDisk(t *testing.T) {
	disk := newFilledDisk(t, 20)
	dir := newDirectory(smallConfig(disk).withDefaults(), nil)
	disk.Intercept(func(op vfs.Op) error {
		if op.Changes() {
			t.Errorf("unexpected %s", op)
		}
		return nil
	})
	if r, err := recoverDirectory(dir); err != nil || r.backlog.records != 20 || r.watermark != 1 || r.nextSeq != 21 {
		t.Errorf("got %+v, %v; want records 1 to 20", r, err)
	}
}

func TestReaderCrossesSegmentsWithOneOpenFile(t *testing.T) {
	disk := newFilledDisk(t, 20)
	dir, x, _ := recoverParts(t, disk)
	r := &reader{dir: dir, index: x}
	for n := range 20 {
		if e, ok := r.tryNext(); !ok || numberOf(t, e.Record) != n || disk.OpenFiles() != 1 {
			t.Fatalf("record %d: got %+v, %v with %d open files", n, e, ok, disk.OpenFiles())
		}
	}
	if err := r.close(); err != nil || disk.OpenFiles() != 0 {
		t.Errorf("close: %v, %d open files", err, disk.OpenFiles())
	}
}

func TestCursorFileAdvancesOnlyWhileOpen(t *testing.T) {
	disk := vfs.NewMem()
	c := newCursorFile(recoverParts(t, disk))
	f := func(seq, want uint64) {
		t.Helper()
		addInflight(c.index, seq)
		c.index.ackRecords([]uint64{seq})
		c.advanceWatermark()
		if got, _ := decodeCursor(readContent(t, disk, "q/cursor")); got.watermark != want {
			t.Errorf("watermark is %d; want %d", got.watermark, want)
		}
	}
	f(1, 0)
	c.persistWatermark()
	f(2, 3)
	if err := c.close(); err != nil {
		t.Fatal(err)
	}
	f(3, 3)
}

func TestSegmentWriterReplacesSegmentAfterFailedWrite(t *testing.T) {
	disk := vfs.NewMem()
	dir, x, _ := recoverParts(t, disk)
	w := &segmentWriter{dir: dir, index: x, nextID: 1}
	disk.Intercept(failWhile(newToggle(true), syscall.EIO, func(op vfs.Op) bool { return op.Off > 0 }))
	if err := w.writeGroup(makeGroup(1), 1000); !errors.Is(err, syscall.EIO) {
		t.Errorf("got %v; want EIO", err)
	}
	disk.Intercept(nil)
	err := errors.Join(w.writeGroup(makeGroup(1), 1000), w.close())
	if got := listFiles(t, disk); err != nil || got != "0000000002.log" || disk.OpenFiles() != 0 {
		t.Errorf("got %v, files %s, %d open", err, got, disk.OpenFiles())
	}
}

func TestRetentionKeepsDamagedAndActiveSegments(t *testing.T) {
	disk := newFilledDisk(t, 20)
	dir, x, _ := recoverParts(t, disk)
	active := x.segs[len(x.segs)-1]
	x.markDamaged(x.segs[0], 1)
	r := &retention{dir: dir, index: x}
	r.dropOldest(active, 0, 0)
	if got, want := segmentFiles(t, disk), []string{"0000000001.damaged", active.fileName()}; !slices.Equal(got, want) {
		t.Errorf("files are %q; want %q", got, want)
	}
	if first, second := r.collectDirChange(), r.collectDirChange(); !first || second {
		t.Errorf("directory changed: %v, then %v; want true, then false", first, second)
	}
}

func newTestWriter(t *testing.T, disk vfs.FS) *writer {
	t.Helper()
	dir, x, found := recoverParts(t, disk)
	return newWriter(smallConfig(disk), &dirLock{dir: dir}, x, found)
}

func TestWriterDoesNotOvertakePendingGroups(t *testing.T) {
	disk := vfs.NewMem()
	w := newTestWriter(t, disk)
	disk.Intercept(failWhile(newToggle(true), syscall.ENOSPC, isSegmentWrite))
	if err := w.appendGroup(makeGroup(1), true); err != nil {
		t.Fatal(err)
	}
	disk.Intercept(nil)
	if err := w.appendGroup(makeGroup(2), false); !errors.Is(err, ErrDisk) {
		t.Errorf("before the flush: got %v; want ErrDisk", err)
	}
	_, err := w.flush()
	if err := errors.Join(err, w.appendGroup(makeGroup(2), false)); err != nil {
		t.Errorf("after the flush: %v", err)
	}
}

func TestSyncerKeepsReportingFailedSync(t *testing.T) {
	disk := vfs.NewMem()
	w := newTestWriter(t, disk)
	s := &syncer{dir: w.dir, index: w.index, writer: w}
	disk.Intercept(failWhile(newToggle(true), syscall.EIO, func(op vfs.Op) bool { return op.Kind == vfs.Sync }))
	if err := w.appendGroup(makeGroup(1), false); err != nil || !s.trySync() {
		t.Fatalf("cannot write to the directory: %v", err)
	}
	disk.Intercept(nil)
	if err := s.ensureDurable(); !errors.Is(err, syscall.EIO) {
		t.Errorf("got %v; want EIO", err)
	}
}
