package micro

import (
	"bytes"
	"fmt"
	"strconv"
	"testing"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"
	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"
)

// samples is the number of samples in a request, which covers ten targets.
const samples = 10 * perTarget

// forEachSample calls visit with the labels and the value of each sample of a request.
func forEachSample(tb testing.TB, visit func(labels.Labels, float64)) {
	for i, page := range renderPages(samples/perTarget, false) {
		p := textparse.NewPromParser(page, labels.NewSymbolTable(), false)
		for {
			entry, err := p.Next()
			if err != nil {
				break
			}
			if entry != textparse.EntrySeries {
				continue
			}
			var lset labels.Labels
			p.Labels(&lset)
			_, _, value := p.Series()
			b := labels.NewBuilder(lset)
			b.Set("instance", "t000"+strconv.Itoa(i))
			b.Set("job", "fleet")
			visit(b.Labels(), value)
		}
	}
}

// encodeV1Request returns a remote write 1.0 request.
func encodeV1Request(tb testing.TB) []byte {
	var r prompb.WriteRequest
	forEachSample(tb, func(lset labels.Labels, v float64) {
		r.Timeseries = append(r.Timeseries, prompb.TimeSeries{
			Labels:  prompb.FromLabels(lset, nil),
			Samples: []prompb.Sample{{Value: v, Timestamp: 1_700_000_000_123}},
		})
	})
	body, err := r.Marshal()
	if err != nil {
		tb.Fatal(err)
	}
	return body
}

// encodeV2Request returns the same samples as a remote write 2.0 request.
func encodeV2Request(tb testing.TB) []byte {
	table := writev2.NewSymbolTable()
	var r writev2.Request
	forEachSample(tb, func(lset labels.Labels, v float64) {
		r.Timeseries = append(r.Timeseries, writev2.TimeSeries{
			LabelsRefs: table.SymbolizeLabels(lset, nil),
			Samples:    []writev2.Sample{{Value: v, Timestamp: 1_700_000_000_123}},
		})
	})
	r.Symbols = table.Symbols()
	body, err := r.Marshal()
	if err != nil {
		tb.Fatal(err)
	}
	return body
}

// BenchmarkSnappy compresses requests in chunks, and reports the compressed bytes per sample.
func BenchmarkSnappy(b *testing.B) {
	for _, request := range []struct {
		name string
		body []byte
	}{{"1.0", encodeV1Request(b)}, {"2.0", encodeV2Request(b)}} {
		for _, chunkSize := range []int{4 << 10, 16 << 10, 64 << 10, len(request.body)} {
			name := fmt.Sprintf("%dKiB", chunkSize>>10)
			if chunkSize == len(request.body) {
				name = "whole"
			}
			run := func(encoder string, encode func(dst, src []byte) []byte) {
				b.Run(fmt.Sprintf("%s/%s/%s", request.name, name, encoder), func(b *testing.B) {
					dst := make([]byte, snappy.MaxEncodedLen(chunkSize))
					size := 0
					b.SetBytes(int64(len(request.body)))
					measureCPU(b, "sample", samples, func() {
						size = 0
						for rest := request.body; len(rest) > 0; rest = rest[min(chunkSize, len(rest)):] {
							size += len(encode(dst, rest[:min(chunkSize, len(rest))]))
						}
					})
					b.ReportMetric(float64(size)/samples, "B/sample")
				})
			}
			run("s2", s2.EncodeSnappy)
			run("golang", snappy.Encode)
		}
	}
}

func TestEncodersAgree(t *testing.T) {
	for name, body := range map[string][]byte{"1.0": encodeV1Request(t), "2.0": encodeV2Request(t)} {
		for encoder, encoded := range map[string][]byte{"s2": s2.EncodeSnappy(nil, body), "golang": snappy.Encode(nil, body)} {
			if got, err := snappy.Decode(nil, encoded); err != nil || !bytes.Equal(got, body) {
				t.Errorf("%s encoded by %s does not round-trip: %v", name, encoder, err)
			}
		}
	}
}

// BenchmarkZstd compresses a request as for VictoriaMetrics' variant of remote write.
func BenchmarkZstd(b *testing.B) {
	body := encodeV1Request(b)
	for _, level := range []zstd.EncoderLevel{zstd.SpeedFastest, zstd.SpeedDefault} {
		b.Run(level.String(), func(b *testing.B) {
			encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(level), zstd.WithEncoderCRC(false), zstd.WithEncoderConcurrency(1))
			if err != nil {
				b.Fatal(err)
			}
			out := encoder.EncodeAll(body, nil)
			measureCPU(b, "sample", samples, func() { out = encoder.EncodeAll(body, out[:0]) })
			b.ReportMetric(float64(len(out))/samples, "B/sample")
		})
	}
}
