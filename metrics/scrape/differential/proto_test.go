package differential

import (
	"bytes"
	"testing"

	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/divvy-collector/divvy/metrics/scrape"
)

// protobufPage returns a response in the protobuf format.
func protobufPage(t *testing.T, families ...*dto.MetricFamily) response {
	t.Helper()
	var b bytes.Buffer
	for _, f := range families {
		if _, err := protodelim.MarshalTo(&b, f); err != nil {
			t.Fatal(err)
		}
	}
	return response{media: mediaProto, body: b.String()}
}

func newCounter(name string, v float64) *dto.MetricFamily {
	return &dto.MetricFamily{
		Name: new(name), Help: new("a counter"), Type: dto.MetricType_COUNTER.Enum(),
		Metric: []*dto.Metric{{
			Label:   []*dto.LabelPair{{Name: new("a"), Value: new("b")}},
			Counter: &dto.Counter{Value: new(v), Exemplar: newExemplar(v, 5)},
		}},
	}
}

func newExemplar(v float64, seconds int64) *dto.Exemplar {
	return &dto.Exemplar{
		Label:     []*dto.LabelPair{{Name: new("trace"), Value: new("t")}},
		Value:     new(v),
		Timestamp: &timestamppb.Timestamp{Seconds: seconds},
	}
}

// newNativeHistogram returns a native histogram, optionally with classic buckets too.
func newNativeHistogram(name string, buckets int, schema int32, classic bool) *dto.MetricFamily {
	h := &dto.Histogram{
		SampleCount: new(uint64(buckets)), SampleSum: proto.Float64(4),
		Schema: new(schema), ZeroThreshold: new(0.001), ZeroCount: proto.Uint64(0),
		PositiveSpan: []*dto.BucketSpan{{Offset: proto.Int32(1), Length: new(uint32(buckets))}},
		Exemplars:    []*dto.Exemplar{newExemplar(1, 7), newExemplar(2, 6)},
	}
	for i := range buckets {
		delta := int64(0)
		if i == 0 {
			delta = 1
		}
		h.PositiveDelta = append(h.PositiveDelta, delta)
	}
	if classic {
		h.Bucket = []*dto.Bucket{{CumulativeCount: proto.Uint64(1), UpperBound: proto.Float64(1)}}
	}
	return &dto.MetricFamily{
		Name: new(name), Type: dto.MetricType_HISTOGRAM.Enum(),
		Metric: []*dto.Metric{{Histogram: h}},
	}
}

func TestProtobufEqualsPrometheus(t *testing.T) {
	script := []response{
		protobufPage(t, newCounter("c_total", 1), newNativeHistogram("h", 4, 3, true), newNativeHistogram("n", 4, 3, false)),
		protobufPage(t, newCounter("c_total", 2), newNativeHistogram("h", 5, 3, true), newNativeHistogram("n", 5, 8, false)),
		protobufPage(t, newCounter("c_total", 2), newNativeHistogram("n", 40, 8, false)),
		protobufPage(t, newNativeHistogram("n", 3, 3, false)),
		{media: mediaProto, body: "rubbish"},
		protobufPage(t, newNativeHistogram("n", 3, 3, false), newCounter("c_total", 4)),
	}
	proto := configSetting("scrape_protocols: [PrometheusProto]", func(c *scrape.Config) { c.Protocols = []scrape.Protocol{scrape.PrometheusProto} })
	nat := configSetting("scrape_native_histograms: true", func(c *scrape.Config) { c.NativeHistograms = true })
	classic := configSetting("always_scrape_classic_histograms: true", func(c *scrape.Config) { c.ClassicHistograms = true })
	nhcb := configSetting("convert_classic_histograms_to_nhcb: true", func(c *scrape.Config) { c.ConvertToNHCB = true })
	limit := configSetting("native_histogram_bucket_limit: 10", func(c *scrape.Config) { c.Limits.Buckets = 10 })
	factor := configSetting("native_histogram_min_bucket_factor: 1.2", func(c *scrape.Config) { c.Limits.BucketFactor = 1.2 })
	for _, settings := range [][]setting{
		{proto}, {proto, nat}, {proto, nat, classic}, {proto, nhcb}, {proto, nat, limit}, {proto, nat, factor, limit},
	} {
		compareScrapes(t, settings, script...)
	}
}
