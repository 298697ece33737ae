package queue

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/condition/conditiontest"
	"github.com/divvy-collector/divvy/base/vfs"
)

// newFilledDisk returns a disk with a closed queue that holds records 0 to n-1.
func newFilledDisk(t *testing.T, n int) *vfs.Mem {
	t.Helper()
	fs := vfs.NewMem()
	l := openQueue(t, smallConfig(fs))
	for i := range n {
		l.appendRange(i, i+1)
	}
	l.close()
	return fs
}

// segmentFiles returns the names of the segments on fs.
func segmentFiles(t *testing.T, fs vfs.FS) (names []string) {
	t.Helper()
	for name := range strings.FieldsSeq(listFiles(t, fs)) {
		if _, _, ok := parseSegmentName(name); ok {
			names = append(names, name)
		}
	}
	return names
}

// A changed byte loses only the record that contains it. The file is kept unchanged after delivery.
func TestDamagedByteLosesOnlyItsRecord(t *testing.T) {
	r := newRand(3)
	for round := range scaleRounds(t, 300) {
		fs := newFilledDisk(t, 40)
		names := segmentFiles(t, fs)
		name := names[r.IntN(len(names))]
		var at int
		editFile(t, fs, "q/"+name, func(b []byte) []byte {
			at = r.IntN(len(b))
			b[at] ^= byte(1 + r.IntN(255))
			return b
		})
		damaged := readContent(t, fs, "q/"+name)
		l := openQueue(t, smallConfig(fs))
		got, seqs := l.drain()
		missing := 40 - len(got)
		if inHeader := at < segmentHeaderBytes; !slices.IsSorted(got) || missing > 1 || inHeader != (missing == 0) {
			t.Fatalf("round %d: byte %d of %s costs %d records", round, at, name, missing)
		}
		for _, s := range seqs {
			l.Ack(s)
		}
		if s := l.Stats(); s.DamagedRecords != 1 || s.DamagedBytes == 0 || s.Records != 0 || s.SetAside != 0 {
			t.Fatalf("round %d: byte %d of %s: %+v", round, at, name, s)
		}
		l.repairAndMaintain()
		l.close()
		kept := strings.TrimSuffix(name, liveSuffix) + damagedSuffix
		if !bytes.Equal(readContent(t, fs, "q/"+kept), damaged) {
			t.Fatalf("round %d: %s was not kept: %s", round, kept, listFiles(t, fs))
		}
		l = openQueue(t, smallConfig(fs))
		if s := l.Stats(); s.DamagedRecords != 0 || s.Records != 0 {
			t.Fatalf("round %d: known damage is counted again: %+v", round, s)
		}
		l.close()
	}
}

// After overwritten, removed or inserted ranges, the queue returns only appended records, in order,
// and remains usable.
func TestDamageNeverYieldsCorruptRecords(t *testing.T) {
	r := newRand(4)
	for range scaleRounds(t, 300) {
		fs := newFilledDisk(t, 40)
		cut := 0 // files that may look like the result of a crash, which does not count as damage
		for _, name := range segmentFiles(t, fs) {
			editFile(t, fs, "q/"+name, func(b []byte) []byte {
				how := r.IntN(6)
				if how < 2 {
					cut++
				}
				return corruptBytes(how, r.IntN, b)
			})
		}
		l := openQueue(t, smallConfig(fs))
		got, seqs := l.drain()
		if !slices.IsSorted(got) || len(slices.Compact(slices.Clone(got))) != len(got) {
			t.Fatalf("out of order: %v", got)
		}
		if s := l.Stats(); s.Records != int64(len(got)) || (len(got) < 40 && s.DamagedRecords+int64(s.SetAside+cut) == 0) {
			t.Fatalf("%d records came out: %+v", len(got), s)
		}
		checkStillUsable(t, l, seqs)
	}
}

// corruptBytes damages b in one of six ways. The first two may look like the result of a crash.
func corruptBytes(how int, pick func(int) int, b []byte) []byte {
	at := pick(len(b))
	n := min(pick(200), len(b)-at)
	switch how {
	case 0:
		return b[:at]
	case 1:
		clear(b[at:])
	case 2:
		return slices.Delete(b, at, at+n)
	case 3:
		return slices.Insert(b, at, b[at:at+n]...)
	case 4:
		clear(b[at : at+n])
	case 5:
		for i := range n {
			b[at+i] = byte(pick(256))
		}
	}
	return b
}

// An encoded record inside a payload is not mistaken for a record after damage.
func TestRecordInsideDamagedRecordIsNotFound(t *testing.T) {
	fs := newFilledDisk(t, 3)
	inner := readContent(t, fs, "q/0000000001.log")
	fs = vfs.NewMem()
	l := openQueue(t, smallConfig(fs))
	if err := l.Append(Record{Items: 1, Payload: inner}); err != nil {
		t.Fatal(err)
	}
	l.appendRange(7, 8)
	l.close()
	editFile(t, fs, "q/0000000001.log", func(b []byte) []byte { b[segmentHeaderBytes+9]++; return b })
	l = openQueue(t, smallConfig(fs))
	l.consumeRange(7, 8)
	l.close()
}

func TestDamagedCursorFallsBack(t *testing.T) {
	f := func(from int, why string, damage func(b []byte)) {
		t.Helper()
		fs := vfs.NewMem()
		l := openQueue(t, smallConfig(fs))
		l.appendRange(0, 10)
		_, seqs := l.drain()
		l.Ack(seqs[0])
		l.repairAndMaintain()
		l.Ack(seqs[1])
		l.close()
		editFile(t, fs, "q/cursor", func(b []byte) []byte { damage(b); return b })
		var out bytes.Buffer
		cfg := smallConfig(fs)
		cfg.Log = slog.New(slog.NewTextHandler(&out, nil))
		l = openQueue(t, cfg)
		l.consumeRange(from, 10)
		l.close()
		if !strings.Contains(out.String(), why) || (why != "") != strings.Contains(listFiles(t, fs), "cursor.damaged") {
			t.Errorf("files %s, log %q", listFiles(t, fs), out.String())
		}
	}
	f(2, "", func([]byte) {})
	f(1, "", func(b []byte) { b[20] ^= 1 })                                  // generation 4, the newest
	f(2, "", func(b []byte) { b[slotStride] = 0 })                           // generation 3
	f(0, "queue cursor is damaged", func(b []byte) { b[0]++; b[4100] ^= 1 }) // both
	f(0, "queue cursor is damaged", func(b []byte) { clear(b) })
}

func TestForeignFilesAreLeftAlone(t *testing.T) {
	fs := newFilledDisk(t, 20)
	other := encodeSegmentHeader(77, 1)
	other[8] = 9 // version
	sum := segmentChecksum(other)
	other[12] = byte(sum)
	other[13] = byte(sum >> 8)
	other[14] = byte(sum >> 16)
	other[15] = byte(sum >> 24)
	foreign := map[string]string{
		"0000000005.log":     "short",
		"0000000077.log":     string(other),
		"0000000099.log":     strings.Repeat("This is a poem. ", 1000),
		"0000000100.damaged": "odd",
		"notes.txt":          "mine",
		"1.log":              "not a name of ours",
	}
	for name, text := range foreign {
		_ = fs.Remove("q/" + name)
		editFile(t, fs, "q/"+name, func([]byte) []byte { return []byte(text) })
	}
	l := openQueue(t, smallConfig(fs))
	if s := l.Stats(); s.SetAside != len(foreign) || s.DamagedRecords != 0 {
		t.Errorf("%+v", s)
	}
	got, seqs := l.drain()
	if !slices.IsSorted(got) || len(got) < 14 {
		t.Errorf("got %v", got)
	}
	checkStillUsable(t, l, seqs)
	for name, text := range foreign {
		if got := string(readContent(t, fs, "q/"+name)); got != text {
			t.Errorf("%s holds %q", name, got)
		}
	}
}

func TestFilesOfTheUserAreNotReported(t *testing.T) {
	fs := newFilledDisk(t, 20)
	for _, name := range []string{"windows.v1", "peers.v1", "peers.v1.new"} {
		editFile(t, fs, "q/"+name, func([]byte) []byte { return []byte("[]") })
	}

	if s := openQueue(t, smallConfig(fs)).Stats(); s.SetAside != 0 {
		t.Errorf("%d files are set aside", s.SetAside)
	}
}

// The format must not change, because other versions read it.
func TestFormatIsFixed(t *testing.T) {
	fs := vfs.NewMem()
	l := openQueue(t, smallConfig(fs))
	l.appendRange(0, 2)
	e, _ := l.TryNext()
	l.Ack(e.Seq)
	l.close()
	for _, name := range []string{"0000000001.log", "cursor"} {
		checkGolden(t, name+".hex", dumpHex(readContent(t, fs, "q/"+name)))
	}
	again := openQueue(t, smallConfig(fs))
	again.consumeRange(1, 2)
	again.close()
	if d := cmp.Diff("0000000001.log cursor lock", listFiles(t, newFilledDisk(t, 1))); d != "" {
		t.Error(d)
	}
}

func TestOnlyLostRecordsAreReported(t *testing.T) {
	// f damages one of several segments, after the first records were acked. -1 is the last segment.
	f := func(name string, segment, acked int, damage func([]byte) []byte, want ...string) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				disk := newFilledDisk(t, 20)
				l := openQueue(t, smallConfig(disk))
				_, seqs := l.drain()
				l.Ack(seqs[:acked]...)
				l.close()

				files := segmentFiles(t, disk)
				editFile(t, disk, "q/"+files[(segment+len(files))%len(files)], damage)

				ledger := accounting.NewLedger()
				ctx, cancel := context.WithCancel(accounting.NewContext(t.Context(), ledger))
				l = openQueue(t, smallConfig(disk))
				go l.Run(ctx)
				synctest.Wait()

				l.drain()
				time.Sleep(2 * time.Second)
				conditiontest.Check(t, ledger.Conditions(), want...)

				time.Sleep(condition.EventPeriod)
				conditiontest.Check(t, ledger.Conditions())

				cancel()
				synctest.Wait()
				l.close()
			})
		})
	}
	flip := func(at int) func([]byte) []byte { return func(b []byte) []byte { b[at]++; return b } }

	const lost = "storage-damaged q: "
	f("record header", 0, 0, flip(segmentHeaderBytes), lost)
	f("payload", 0, 0, flip(segmentHeaderBytes+headerBytes), lost)
	f("emptied", 1, 0, func([]byte) []byte { return nil }, lost)
	f("last emptied", -1, 0, func([]byte) []byte { return nil }, lost)
	f("zeroed", 1, 0, func(b []byte) []byte { clear(b); return b }, lost)
	f("segment header", 1, 0, flip(0))
	f("delivered record", 0, 1, flip(segmentHeaderBytes))
	f("torn last record", -1, 0, func(b []byte) []byte { return b[:len(b)-5] })
}
