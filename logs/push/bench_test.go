package push

import (
	"context"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/logs"
)

// benchAppend measures the cost of a 200-byte access log line from Append to disk. A batch
// corresponds to one read buffer.
func benchAppend(b *testing.B, streams int) {
	w, err := New(Config{Endpoints: []Endpoint{{URL: "http://a/", MaxBytes: 256 << 20}}, Dir: b.TempDir()})
	if err != nil {
		b.Fatal(err)
	}
	e := w.set.Handlers()[0]
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = w.Run(ctx) })
	<-e.Opened()
	resume := e.Main().Suspend()
	b.Cleanup(func() { resume(); cancel(); running.Wait() })
	batch := accessLog(640, streams)
	b.ReportAllocs()
	lines, start := 0, cpuTime()
	for b.Loop() {
		for i := range batch {
			batch[i].Time += 1e6
		}
		if err := w.Append(b.Context(), batch); err != nil {
			b.Fatal(err)
		}
		lines += len(batch)
		// Sending is suspended, so discard the queued records.
		if err := e.Main().Export(func([]queue.Record) error { return nil }); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(cpuTime()-start)/float64(lines), "cpu-ns/line")
	b.ReportMetric(float64(b.Elapsed())/float64(lines), "ns/line")
}

func BenchmarkAppend(b *testing.B) {
	for _, streams := range []int{1, 10, 100} {
		b.Run(fmt.Sprint("streams=", streams), func(b *testing.B) { benchAppend(b, streams) })
	}
}

// BenchmarkEncode measures the same without the disk.
func BenchmarkEncode(b *testing.B) {
	batch := accessLog(640, 1)
	c := &encoder{}
	known := newStreamCache()
	b.ReportAllocs()
	lines, start := 0, cpuTime()
	for b.Loop() {
		c.encode(batch, known, maxRecord, 0)
		lines += len(batch)
	}
	b.ReportMetric(float64(cpuTime()-start)/float64(lines), "cpu-ns/line")
}

// cpuTime returns the CPU time of this process, which other load on the machine does not distort.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// accessLog returns realistic access log lines of 200 bytes.
func accessLog(n, streams int) (list []logs.Entry) {
	pool := make([]*logs.Stream, streams)
	for i := range pool {
		pool[i] = &logs.Stream{Labels: labels.FromStrings("job", "nginx", "namespace", "shop", "pod", fmt.Sprint("web-", i), "filename", "/var/log/nginx/access.log")}
	}
	paths := []string{"/", "/cart", "/api/v1/items", "/static/app.js", "/search"}
	x := uint32(1)
	next := func(n int) int {
		x = x*1664525 + 1013904223
		return int(x>>8) % n
	}
	origin := &logs.Origin{ID: 1}
	for i := range n {
		text := fmt.Sprintf(`10.%d.%d.%d - - [22/Dec/2026:02:%02d:%02d +0000] "GET %s?id=%d HTTP/1.1" %d %d "https://shop.example.org/" "Mozilla/5.0 (X11; Linux x86_64; rv:%d.0) Gecko/20100101 Firefox/%d.0" %d.%03d`,
			next(256), next(256), next(256), next(60), next(60), paths[next(len(paths))], next(1e6), 200+next(5), next(100_000), next(140), next(140), next(3), next(1000))
		for len(text) < 200 {
			text += "-"
		}
		list = append(list, logs.Entry{Stream: pool[next(streams)], Time: 1.8e18 + int64(i)*1e6, Line: []byte(text[:200]), Origin: origin, At: 201 * int64(i)})
	}
	return list
}
