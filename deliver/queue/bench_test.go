package queue

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
)

const (
	sampleBytes   = 25 // of a sample in a remote write block
	groupSamples  = 10_000
	recordSamples = 1000
)

// benchGroup returns the records of a typical 250 ms commit of ten targets.
func benchGroup() (recs []Record) {
	for range groupSamples / recordSamples {
		recs = append(recs, Record{Kind: 1, Items: recordSamples, Payload: make([]byte, recordSamples*sampleBytes)})
	}
	return recs
}

// readCPUTime returns the CPU time of the process, which, unlike wall time, does not depend on
// other load.
func readCPUTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// reportPerSample reports the CPU time per sample since start.
func reportPerSample(b *testing.B, start time.Duration) {
	b.ReportMetric(float64(readCPUTime(b)-start)/float64(b.N)/groupSamples, "cpu-ns/sample")
	b.SetBytes(groupSamples * sampleBytes)
	b.ReportAllocs()
}

// BenchmarkAppendNextAck appends a group, reads it from memory and acks it.
func BenchmarkAppendNextAck(b *testing.B) {
	l, err := Open(Config{FS: vfs.OS(), Dir: b.TempDir(), MaxBytes: 1 << 30})
	if err != nil {
		b.Fatal(err)
	}
	recs := benchGroup()
	seqs := make([]uint64, len(recs))
	n, start := 0, readCPUTime(b)
	for b.Loop() {
		if err := l.Append(recs...); err != nil {
			b.Fatal(err)
		}
		for i := range recs {
			e, ok := l.TryNext()
			if !ok {
				b.Fatal("the queue is empty")
			}
			seqs[i] = e.Seq
		}
		l.Ack(seqs...)
		n++
		if n%100 == 0 {
			l.cursor.persistWatermark() // as Run does each second
			l.writer.trimSegments()
		}
	}
	reportPerSample(b, start)
	if err := l.Close(); err != nil {
		b.Fatal(err)
	}
}

// BenchmarkAck acks one record at a time, which moves the watermark and writes the cursor.
func BenchmarkAck(b *testing.B) {
	l, err := Open(Config{FS: vfs.OS(), Dir: b.TempDir()})
	if err != nil {
		b.Fatal(err)
	}
	const batch = 10_000
	recs := make([]Record, batch)
	var seqs []uint64
	start, spent := readCPUTime(b), time.Duration(0)
	for b.Loop() {
		if len(seqs) == 0 {
			b.StopTimer()
			spent += readCPUTime(b) - start
			if err := l.Append(recs...); err != nil {
				b.Fatal(err)
			}
			for range recs {
				e, _ := l.TryNext()
				seqs = append(seqs, e.Seq)
			}
			start = readCPUTime(b)
			b.StartTimer()
		}
		l.Ack(seqs[0])
		seqs = seqs[1:]
	}
	b.ReportMetric(float64(spent+readCPUTime(b)-start)/float64(b.N), "cpu-ns/op")
	if err := l.Close(); err != nil {
		b.Fatal(err)
	}
}

// BenchmarkAppendTwin is a naive baseline: one write per length-prefixed record, without checksums
// or reads.
func BenchmarkAppendTwin(b *testing.B) {
	recs := benchGroup()
	f, err := os.Create(filepath.Join(b.TempDir(), "twin"))
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	off, start := int64(0), readCPUTime(b)
	for b.Loop() {
		for _, r := range recs {
			buf := binary.LittleEndian.AppendUint32(nil, uint32(len(r.Payload)))
			n, err := f.WriteAt(append(buf, r.Payload...), off%(64<<20))
			if err != nil {
				b.Fatal(err)
			}
			off += int64(n)
		}
	}
	reportPerSample(b, start)
}

// BenchmarkReadBacklog reads records from files.
func BenchmarkReadBacklog(b *testing.B) {
	cfg := Config{FS: vfs.OS(), Dir: b.TempDir()}
	l, err := Open(cfg)
	if err != nil {
		b.Fatal(err)
	}
	recs := benchGroup()
	for b.Loop() {
		b.StopTimer()
		for range 40 {
			if err := l.Append(recs...); err != nil {
				b.Fatal(err)
			}
		}
		b.StartTimer()
		for range 40 * len(recs) {
			e, ok := l.TryNext()
			if !ok {
				b.Fatal("the queue is empty")
			}
			l.Ack(e.Seq)
		}
		l.writer.trimSegments()
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/groupSamples/40, "ns/sample")
	if err := l.Close(); err != nil {
		b.Fatal(err)
	}
}

// BenchmarkOpen recovers a backlog of 64 MiB in records of 25 kB.
func BenchmarkOpen(b *testing.B) {
	cfg := Config{FS: vfs.OS(), Dir: b.TempDir()}
	for range 2 {
		l, err := Open(cfg)
		if err != nil {
			b.Fatal(err)
		}
		for range 128 {
			if err := l.Append(benchGroup()...); err != nil {
				b.Fatal(err)
			}
		}
		if err := l.Close(); err != nil {
			b.Fatal(err)
		}
	}
	for b.Loop() {
		l, err := Open(cfg)
		if err != nil {
			b.Fatal(err)
		}
		if s := l.Stats(); s.Records != 2560 {
			b.Fatal(fmt.Sprint(s))
		}
		if err := l.Close(); err != nil {
			b.Fatal(err)
		}
	}
}
