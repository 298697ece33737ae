package receive

import (
	"net/http"
	"testing"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/prompb"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// Each request is sent twice, because the second one finds its series in the cache.
func FuzzRequest(f *testing.F) {
	series := seriesV1([]string{"__name__", "up", "job", "x"}, prompb.Sample{Value: 1, Timestamp: 5})
	series.Histograms = []prompb.Histogram{prompb.FromIntHistogram(7, integerHistogram), prompb.FromFloatHistogram(8, integerHistogram.ToFloat(nil))}
	series.Exemplars = []prompb.Exemplar{{Labels: []prompb.Label{{Name: "trace_id", Value: "x"}}, Timestamp: 5}}
	v1 := encodeV1(prompb.WriteRequest{Timeseries: []prompb.TimeSeries{series}, Metadata: []prompb.MetricMetadata{{Type: 1, MetricFamilyName: "up"}}})
	for i, compressed := range [][]byte{v1, encodeV2(requestV2())} {
		plain, err := snappy.Decode(nil, compressed)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(compressed, i == 1, true)
		f.Add(plain, i == 1, false)
	}
	f.Fuzz(func(t *testing.T, body []byte, isV2, isCompressed bool) {
		contentType, size := "application/x-protobuf", len(body)
		if isV2 {
			contentType = typeV2
		}
		if !isCompressed {
			body = snappy.Encode(nil, body)
		}
		r := newReceiver(t, Config{Messages: []string{MessageV1, MessageV2}, Metadata: true, Typed: true}, newRecordingSink(t))
		fuzztest.CheckCost(t, size, func() {
			first, second := post(r, body, "Content-Type", contentType), post(r, body, "Content-Type", contentType)
			if first.Code >= http.StatusInternalServerError || second.Code != first.Code {
				t.Errorf("got %d %q, then %d %q", first.Code, first.Body, second.Code, second.Body)
			}
		})
	})
}
