package scrape

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/telemetry"
)

// A nullSink accepts and discards all samples.
type nullSink struct{ last int }

func (s *nullSink) Resolve(telemetry.Labels, *telemetry.Metadata) telemetry.Handle {
	s.last++
	return telemetry.SinkID(1).Handle(s.last)
}
func (s *nullSink) Epoch() telemetry.Epoch        { return 1 }
func (s *nullSink) Append(*telemetry.Batch) error { return nil }
func (s *nullSink) Flush(context.Context) error   { return nil }
func (s *nullSink) Release([]telemetry.Handle)    {}

// textPage is an exposition of n series.
func textPage(n int) []byte {
	var b bytes.Buffer
	for i := range n {
		fmt.Fprintf(&b, "bench_metric_%d_total{handler=\"/api/v1/thing\",method=\"GET\",code=\"%d\"} %d\n", i/50, i, i*i)
	}
	return b.Bytes()
}

// processTime returns the CPU time of the process, which is more reliable than wall time on a busy
// machine.
func processTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkPool scrapes ten targets of a thousand series over HTTP in memory,
// all in one tick.
func BenchmarkPool(b *testing.B) {
	const n = 10
	f := &fakeTargets{hosts: map[string]http.Handler{}}
	cfg := defaultConfig()
	cfg.Dial = f.dial
	cfg.Compression = false
	p, err := New(cfg)
	if err != nil {
		b.Fatal(err)
	}
	p.SetSink(&nullSink{})
	var addrs []string
	body := string(textPage(1000))
	for i := range n {
		addrs = append(addrs, fmt.Sprintf("t%d:80", i))
		f.serveText(addrs[i], body)
	}
	p.SetTargets(makeTargets(addrs...))
	var due []schedule.Due
	for _, t := range makeTargets(addrs...) {
		due = append(due, schedule.Due{Key: owner.TargetKey(t)})
	}
	b.ReportAllocs()
	began := processTime()
	for b.Loop() {
		for i := range due {
			due[i].Slot = time.Now()
		}
		p.mu.Lock()
		p.serveLocked(schedule.Round{Due: due})
		p.mu.Unlock()
		p.tasks.Wait()
	}
	b.ReportMetric(float64(processTime()-began)/float64(b.N*n*1000), "cpu-ns/sample")
	p.set.client.CloseIdleConnections()
	f.close()
}
