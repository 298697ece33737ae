package remotewrite

import (
	"context"
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/telemetry"
)

// benchWriter returns a Writer with an open queue and suspended delivery, and the batches of 50
// targets with 200 series each.
func benchWriter(b *testing.B, message string) (*Writer, []telemetry.Batch) {
	w, err := New(Config{Endpoints: []Endpoint{{URL: "http://a/", Message: message, MaxBytes: 256 << 20}}, Dir: b.TempDir()})
	if err != nil {
		b.Fatal(err)
	}
	e := w.endpoint()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = w.Run(ctx) })
	<-e.Opened()
	resume := e.Main().Suspend()
	b.Cleanup(func() { resume(); cancel(); running.Wait() })
	batches := make([]telemetry.Batch, 50)
	for i := range batches {
		batches[i] = telemetry.Batch{Key: uint64(i), Epoch: w.Epoch()}
		for n := range 200 {
			h := w.Resolve(targetLabels(i, n), nil)
			batches[i].Samples = append(batches[i].Samples, telemetry.Sample{Handle: h, T: 1_700_000_000_000, V: float64(n % 7)})
		}
	}
	return w, batches
}

// cpuTime returns the CPU time of this process, which a busy machine distorts less than wall time.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

func reportCPUPerSample(b *testing.B, start time.Duration, samples int) {
	b.ReportMetric(float64(cpuTime()-start)/float64(samples), "cpu-ns/sample")
}

// benchAppend measures the cost of a sample from Append until it is on disk.
func benchAppend(b *testing.B, message string) {
	w, batches := benchWriter(b, message)
	b.ReportAllocs()
	samples := 0
	round := int64(0)
	start := cpuTime()
	for b.Loop() {
		round++
		for i := range batches {
			for k := range batches[i].Samples {
				batches[i].Samples[k].T += 5000
				batches[i].Samples[k].V += float64(round % 3)
			}
			if err := w.Append(&batches[i]); err != nil {
				b.Fatal(err)
			}
			samples += len(batches[i].Samples)
		}
		if err := w.Flush(b.Context()); err != nil {
			b.Fatal(err)
		}
		// Delivery is suspended, so discard the queued records.
		if err := w.endpoint().Main().Export(func([]queue.Record) error { return nil }); err != nil {
			b.Fatal(err)
		}
	}
	reportCPUPerSample(b, start, samples)
	b.ReportMetric(float64(w.endpoint().Stats().DiskBytes)/float64(samples), "B/sample")
}

func BenchmarkAppendToDisk1(b *testing.B) { benchAppend(b, Message1) }
func BenchmarkAppendToDisk2(b *testing.B) { benchAppend(b, Message2) }

// benchEncode measures the encoder alone.
func benchEncode(b *testing.B, message string) {
	w, batches := benchWriter(b, message)
	e := w.endpoint()
	b.ReportAllocs()
	samples, start := 0, cpuTime()
	for b.Loop() {
		for i := range batches {
			if err := w.Append(&batches[i]); err != nil {
				b.Fatal(err)
			}
			samples += len(batches[i].Samples)
		}
		e.blocks.recycle(e.blocks.removeAll(nil))
		e.updatePendingBytes(nil)
	}
	reportCPUPerSample(b, start, samples)
}

func BenchmarkEncode1(b *testing.B) { benchEncode(b, Message1) }
func BenchmarkEncode2(b *testing.B) { benchEncode(b, Message2) }

// BenchmarkResolve measures a series that is held already.
func BenchmarkResolve(b *testing.B) {
	w, _ := benchWriter(b, Message1)
	lset := targetLabels(1, 1)
	b.ReportAllocs()
	for b.Loop() {
		w.Resolve(lset, nil)
	}
}

// targetLabels returns ten realistic labels for series n of target i.
func targetLabels(i, n int) labels.Labels {
	return labels.FromStrings(
		"__name__", fmt.Sprint("node_some_metric_name_", n/10), "cluster", "production", "env", "prod",
		"instance", fmt.Sprintf("10.0.%d.%d:9100", i/256, i%256), "job", "node",
		"device", fmt.Sprint("device", n%10), "mode", fmt.Sprint("mode", n%10), "namespace", "monitoring",
		"pod", fmt.Sprint("exporter-", i), "region", "eu-west-1",
	)
}
