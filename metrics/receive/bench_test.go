package receive

import (
	"fmt"
	"testing"

	"github.com/prometheus/prometheus/prompb"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/telemetry"
)

// A discardSink accepts and discards all samples.
type discardSink struct{ telemetry.Sink }

func (discardSink) Epoch() telemetry.Epoch                                         { return 1 }
func (discardSink) Resolve(telemetry.Labels, *telemetry.Metadata) telemetry.Handle { return 1 }
func (discardSink) Append(*telemetry.Batch) error                                  { return nil }
func (discardSink) Release([]telemetry.Handle)                                     {}

// One operation is one sample of a cached series, in typical requests of 2,000 series with eight
// labels.
func BenchmarkKnownSeries(b *testing.B) {
	const size = 2000
	var req prompb.WriteRequest
	for i := range size {
		pairs := []string{"__name__", "http_request_duration_seconds_bucket", "i", fmt.Sprint(i)}
		for n := range 6 {
			pairs = append(pairs, fmt.Sprintf("label_%d", n), "some-value-of-usual-length")
		}
		req.Timeseries = append(req.Timeseries, seriesV1(pairs, prompb.Sample{Value: 1, Timestamp: 1}))
	}
	raw, err := req.Marshal()
	if err != nil {
		b.Fatal(err)
	}
	s := newState(Config{Name: "bench"}, discardSink{telemetry.Fanout(nil)})
	r := &Receiver{metrics: newMetrics(), families: newFamilyTable()}
	b.ReportAllocs()
	for done := 0; done < b.N; done += size {
		in, err := decodeRequest(s.conf, MessageV1, raw, new(memory.Reservation))
		if err != nil {
			b.Fatal(err)
		}
		if _, err := r.storeSeries(s, in.series); err != nil {
			b.Fatal(err)
		}
	}
}
