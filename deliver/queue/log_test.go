package queue

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.uber.org/goleak"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// makeRecord returns a record whose fields are all derived from n.
func makeRecord(n int) Record {
	p := binary.LittleEndian.AppendUint64(nil, uint64(n))
	for len(p) < 20+n*37%200 {
		p = append(p, byte(n*len(p)))
	}
	return Record{
		Kind: uint8(n%3 + 1), Lane: uint16(n % 4), Lanes: 4, Items: uint32(n%7 + 1),
		MinTime: int64(1000 * n), MaxTime: int64(1000*n + 250), Payload: p,
	}
}

// numberOf is the inverse of makeRecord. It fails the test for any other record.
func numberOf(t *testing.T, r Record) int {
	t.Helper()
	n := int(binary.LittleEndian.Uint64(r.Payload))
	if n < 0 || n > 1<<20 || !equalRecords(makeRecord(n), r) {
		t.Fatalf("a record that was never appended: %+v", r)
	}
	return n
}

func equalRecords(a, b Record) bool {
	return bytes.Equal(a.Payload, b.Payload) && a.Kind == b.Kind && a.Lane == b.Lane && a.Lanes == b.Lanes &&
		a.Items == b.Items && a.MinTime == b.MinTime && a.MaxTime == b.MaxTime
}

// A testQueue is a Queue with methods that fail the test on errors.
type testQueue struct {
	*Queue
	t *testing.T
}

func smallConfig(fs vfs.FS) Config {
	return Config{FS: fs, Dir: "q", SegmentBytes: 1000, MaxBytes: 1 << 20, MaxMemoryBytes: 4000}
}

func openQueue(t *testing.T, cfg Config) testQueue {
	t.Helper()
	l, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return testQueue{l, t}
}

func (q testQueue) appendRange(from, to int) {
	q.t.Helper()
	var recs []Record
	for n := from; n < to; n++ {
		recs = append(recs, makeRecord(n))
	}
	if err := q.Append(recs...); err != nil {
		q.t.Fatal(err)
	}
}

// drain reads all available records without acking them.
func (q testQueue) drain() (numbers []int, seqs []uint64) {
	q.t.Helper()
	for {
		e, ok := q.TryNext()
		if !ok {
			return numbers, seqs
		}
		numbers, seqs = append(numbers, numberOf(q.t, e.Record)), append(seqs, e.Seq)
	}
}

// consumeRange checks that the available records are exactly [from, to), and acks them.
func (q testQueue) consumeRange(from, to int) {
	q.t.Helper()
	got, seqs := q.drain()
	if d := cmp.Diff(makeRange(from, to), got); d != "" {
		q.t.Fatalf("records (-want +got):\n%s", d)
	}
	q.Ack(seqs...)
}

func makeRange(from, to int) (list []int) {
	for n := from; n < to; n++ {
		list = append(list, n)
	}
	return list
}

func (q testQueue) close() {
	q.t.Helper()
	if err := q.Close(); err != nil {
		q.t.Fatal(err)
	}
}

// scaleRounds returns n, or fewer with -short.
func scaleRounds(t *testing.T, n int) int {
	if testenv.IsShort(t) {
		return n / 6
	}
	return n
}

// listFiles returns the file names in the queue directory.
func listFiles(t *testing.T, fs vfs.FS) string {
	t.Helper()
	names, err := fs.List("q")
	if err != nil {
		t.Fatal(err)
	}
	return strings.Join(names, " ")
}

// editFile replaces the content of a file with the result of f.
func editFile(t *testing.T, fs vfs.FS, name string, f func([]byte) []byte) {
	t.Helper()
	b := f(readContent(t, fs, name))
	_ = fs.Remove(name)
	w, err := fs.Create(name, true)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.WriteAt(b, 0); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
}

func readContent(t *testing.T, fs vfs.FS, name string) []byte {
	t.Helper()
	f, err := fs.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	n, err := f.Size()
	if err != nil {
		t.Fatal(err)
	}
	b := make([]byte, n)
	readPages(f, b, 0)
	return b
}

func TestRecordsComeOutInOrder(t *testing.T) {
	l := openQueue(t, smallConfig(vfs.NewMem()))
	l.appendRange(0, 3)
	l.appendRange(3, 4)
	l.consumeRange(0, 4)
	l.appendRange(4, 40)
	l.consumeRange(4, 40)
	l.close()
}

func TestUnackedRecordsAreRedeliveredAfterReopen(t *testing.T) {
	fs := vfs.NewMem()
	l := openQueue(t, smallConfig(fs))
	l.appendRange(0, 30)
	numbers, seqs := l.drain()
	for i, n := range numbers {
		if n < 10 || n == 20 {
			l.Ack(seqs[i])
		}
	}
	l.close()
	l = openQueue(t, smallConfig(fs))
	if s := l.Stats(); s.Records != 20 || s.OldestTime != 10_000 || s.Watermark != seqs[10] {
		t.Errorf("after reopen: %+v", s)
	}
	l.consumeRange(10, 30)
	l.close()
}

func TestStatsCountUntilAcked(t *testing.T) {
	l := openQueue(t, smallConfig(vfs.NewMem()))
	check := func(records, inFlight int, oldest int64) {
		t.Helper()
		s := l.Stats()
		var want recordTotals
		for n := 10 - records; n < 10; n++ {
			r := makeRecord(n)
			want.addTotals(recordTotals{1, int64(r.Items), int64(len(r.Payload))})
		}
		if got := (recordTotals{s.Records, s.Items, s.Bytes}); got != want || s.InFlight != inFlight || s.OldestTime != oldest {
			t.Errorf("stats %+v; want %+v, %d in flight, oldest %d", s, want, inFlight, oldest)
		}
	}
	check(0, 0, 0)
	l.appendRange(0, 10)
	check(10, 0, 0)
	_, seqs := l.drain()
	check(10, 10, 0)
	l.Ack(seqs[0])
	l.Ack(seqs[0]) // a repeated ack is ignored
	check(9, 9, 1000)
	for _, s := range seqs {
		l.Ack(s)
	}
	check(0, 0, 0)
	l.close()
}

func TestAckedSegmentsAreDeleted(t *testing.T) {
	fs := vfs.NewMem()
	l := openQueue(t, smallConfig(fs))
	for n := range 12 {
		l.appendRange(2*n, 2*n+2)
	}
	before := l.Stats().Segments
	if before < 3 {
		t.Fatalf("%d segments; the test needs some", before)
	}
	l.consumeRange(0, 24)
	l.repairAndMaintain()
	if s := l.Stats(); s.Segments != 1 || s.Records != 0 {
		t.Errorf("after all was acked: %+v", s)
	}
	l.appendRange(24, 25)
	l.consumeRange(24, 25)
	l.close()
	l = openQueue(t, smallConfig(fs))
	l.repairAndMaintain()
	if got := listFiles(t, fs); got != "cursor lock" {
		t.Errorf("an empty queue leaves %s", got)
	}
	l.appendRange(25, 26)
	l.consumeRange(25, 26)
	l.close()
}

// Records that do not fit into the cache are read from files, and the cache is released afterwards.
func TestReaderFallsBackToFiles(t *testing.T) {
	cfg := Config{FS: vfs.NewMem(), Dir: "q", SegmentBytes: 3 << 20, MaxBytes: 1 << 30}
	l := openQueue(t, cfg)
	big := make([]byte, 300<<10)
	for i := range 60 {
		big[0] = byte(i)
		if err := l.Append(Record{Items: uint32(i), Payload: big[:len(big)-i]}); err != nil {
			t.Fatal(err)
		}
	}
	if l.index.tail.cachedBytes > maxCachedBytes {
		t.Errorf("%d bytes kept in memory", l.index.tail.cachedBytes)
	}
	for i := range 60 {
		e, ok := l.TryNext()
		if !ok || e.Items != uint32(i) || e.Payload[0] != byte(i) || len(e.Payload) != len(big)-i {
			t.Fatalf("record %d: %v, %d items, %d bytes", i, ok, e.Items, len(e.Payload))
		}
		l.Ack(e.Seq)
	}
	if len(l.index.tail.groups) != 0 || l.index.tail.cachedBytes != 0 {
		t.Errorf("all records were read, but %d groups are kept", len(l.index.tail.groups))
	}
	l.close()
}

func TestPayloadIsValidUntilAcked(t *testing.T) {
	l := openQueue(t, smallConfig(vfs.NewMem()))
	var held []Entry
	for n := range 200 {
		l.appendRange(n, n+1)
		e, _ := l.TryNext()
		held = append(held, e)
		if len(held) > 10 {
			numberOf(t, held[0].Record)
			l.Ack(held[0].Seq)
			held = held[1:]
		}
	}
	for _, e := range held {
		numberOf(t, e.Record)
	}
	l.close()
}

func TestSecondOpenOfDirectoryFails(t *testing.T) {
	f := func(cfg Config) {
		t.Helper()
		l := openQueue(t, cfg)
		_, err := Open(cfg)
		if !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), cfg.Dir) {
			t.Errorf("second Open: %v", err)
		}
		l.appendRange(0, 1)
		l.close()
		l = openQueue(t, cfg)
		l.consumeRange(0, 1)
		l.close()
	}
	f(smallConfig(vfs.NewMem()))
	cfg := smallConfig(vfs.OS())
	cfg.Dir = path.Join(t.TempDir(), "log")
	f(cfg)
}

func TestNextWaitsForAppend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := openQueue(t, smallConfig(vfs.NewMem()))
		got := make(chan int)
		go func() {
			for range 2 {
				e, err := l.Next(t.Context())
				if err != nil {
					t.Error(err)
				}
				got <- numberOf(t, e.Record)
			}
		}()
		synctest.Wait()
		l.appendRange(7, 9)
		if a, b := <-got, <-got; a != 7 || b != 8 {
			t.Errorf("got %d, %d", a, b)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := l.Next(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		l.close()
	})
}

func TestLaneCountChangeWaitsForEarlierAcks(t *testing.T) {
	l := openQueue(t, smallConfig(vfs.NewMem()))
	for i, lanes := range []uint16{2, 2, 3, 3, 2} {
		if err := l.Append(Record{Lanes: lanes, Items: uint32(i), Payload: []byte{1}}); err != nil {
			t.Fatal(err)
		}
	}
	next := func(want int) (seq uint64) {
		t.Helper()
		e, ok := l.TryNext()
		if got := int(e.Items); ok != (want >= 0) || (ok && got != want) {
			t.Fatalf("got %d, %v; want %d", got, ok, want)
		}
		return e.Seq
	}
	a, b := next(0), next(1)
	next(-1)
	l.Ack(b)
	next(-1)
	l.Ack(a)
	c, d := next(2), next(3)
	next(-1)
	l.Ack(c)
	l.Ack(d)
	next(4)
	l.close()
}

func TestCapDropsOldestAndCounts(t *testing.T) {
	fs := vfs.NewMem()
	cfg := smallConfig(fs)
	cfg.MaxBytes = 8000
	l := openQueue(t, cfg)
	l.appendRange(0, 2)
	e, _ := l.TryNext() // in flight: not counted as dropped, delivered after all
	for n := 2; n < 200; n += 2 {
		l.appendRange(n, n+2)
		if s := l.Stats(); s.DiskBytes > cfg.MaxBytes {
			t.Fatalf("%d bytes on disk", s.DiskBytes)
		}
	}
	numberOf(t, e.Record)
	l.Ack(e.Seq)
	numbers, seqs := l.drain()
	first := numbers[0]
	if d := cmp.Diff(makeRange(first, 200), numbers); d != "" || first < 100 {
		t.Fatalf("kept from %d on: %s", first, d)
	}
	items := int64(0)
	for n := 1; n < first; n++ {
		items += int64(makeRecord(n).Items)
	}
	if s := l.Stats(); s.DroppedRecords != int64(first-1) || s.DroppedItems != items || s.Records != int64(len(seqs)) {
		t.Errorf("first kept is %d, dropped items %d: %+v", first, items, s)
	}
	for _, s := range seqs {
		l.Ack(s)
	}
	if s := l.Stats(); s.Records != 0 || s.Items != 0 || s.Bytes != 0 {
		t.Errorf("backlog of an empty queue: %+v", s)
	}
	l.close()
}

func TestAppendRejectsHugePayloadAndClosedQueue(t *testing.T) {
	l := openQueue(t, smallConfig(vfs.NewMem()))
	if err := l.Append(Record{Payload: make([]byte, maxPayloadBytes+1)}); err == nil {
		t.Error("a huge payload was accepted")
	}
	if err := l.Append(); err != nil {
		t.Error(err)
	}
	l.close()
	if err := l.Append(makeRecord(1)); !errors.Is(err, ErrClosed) {
		t.Errorf("append to a closed queue: %v", err)
	}
}

func TestRunSyncsAndPersistsEachSecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := vfs.NewMem()
		l := openQueue(t, smallConfig(fs))
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { l.Run(ctx); close(done) }()
		l.appendRange(0, 5)
		_, seqs := l.drain()
		l.Ack(seqs[0])
		l.Ack(seqs[2])
		synctest.Sleep(time.Second + time.Millisecond)
		again := openQueue(t, smallConfig(fs.PowerCut(newRand(1))))
		again.consumeRange(1, 5)
		again.close()
		cancel()
		<-done
		l.close()
	})
}

func ExampleLog() {
	l, err := Open(Config{FS: vfs.NewMem(), Dir: "log"})
	if err != nil {
		panic(err)
	}
	_ = l.Append(Record{Items: 2, Payload: []byte("two samples")})
	e, _ := l.Next(context.Background())
	fmt.Printf("%d: %s\n", e.Seq, e.Payload)
	l.Ack(e.Seq)
	fmt.Println(l.Stats().Records, l.Close())
	// Output:
	// 1: two samples
	// 0 <nil>
}

func TestReleasedRecordsFreeTheirMemoryAndStayInTheQueue(t *testing.T) {
	cfg := smallConfig(vfs.NewMem())
	q := openQueue(t, cfg)
	q.appendRange(0, 10)
	q.close()

	q = openQueue(t, cfg)
	_, seqs := q.drain()
	group := q.index.inflight.findUnacked(seqs[0]).g
	for _, seq := range seqs {
		q.Release(seq)
		q.Release(seq)
	}
	if group.refs != 0 {
		t.Errorf("the buffer still has %d references", group.refs)
	}

	q.Ack(seqs[:4]...)
	q.close()

	q = openQueue(t, cfg)
	defer q.close()
	q.consumeRange(4, 10)
}
