package receive

import (
	"runtime"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// Any input is decoded or rejected within the memory limit, and decoded series are valid for a
// sink.
func FuzzDecode(f *testing.F) {
	v1 := prompb.WriteRequest{
		Timeseries: []prompb.TimeSeries{seriesV1([]string{"__name__", "up", "job", "x"}, prompb.Sample{Value: 1, Timestamp: 5})},
		Metadata:   []prompb.MetricMetadata{{Type: prompb.MetricMetadata_GAUGE, MetricFamilyName: "up"}},
	}
	v1.Timeseries[0].Histograms = []prompb.Histogram{prompb.FromIntHistogram(7, integerHistogram)}
	raw, _ := v1.Marshal()
	f.Add(raw)
	v2 := requestV2()
	raw, _ = v2.Marshal()
	f.Add(raw)
	f.Add([]byte{0x0a, 0x00, 0x0a, 0x00})
	f.Add([]byte{0x0a, 0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, body []byte) {
		const limit = 1 << 20
		for _, message := range []string{MessageV1, MessageV2} {
			fuzztest.CheckCost(t, len(body), func() {
				if r, err := decodeWithin(limit, message, body); err == nil {
					checkRequest(t, r)
				}
			})
		}
	})
}

// decodeWithin decodes a message that may take limit bytes of memory.
func decodeWithin(limit int, message string, body []byte) (decodedRequest, error) {
	return decodeRequest(Config{MaxDecodedBytes: limit / maxExpansion, Typed: true}, message, body, new(memory.Reservation))
}

func checkRequest(t *testing.T, r decodedRequest) {
	t.Helper()
	for _, s := range r.series {
		if !s.labels.Has(model.MetricNameLabel) {
			t.Errorf("series %s has no name", s.labels)
		}
		if name, twice := s.labels.HasDuplicateLabelNames(); twice {
			t.Errorf("series %s has %s twice", s.labels, name)
		}
		previous := ""
		s.labels.Range(func(l labels.Label) {
			if (l.Name <= previous && previous != "") || l.Value == "" {
				t.Errorf("series %s is not sorted or has empty values", s.labels)
			}
			previous = l.Name
		})
		for _, h := range s.histograms {
			if (h.H == nil) == (h.FH == nil) {
				t.Error("a histogram of no kind, or of both")
			}
		}
	}
	if (r.joinErrors() == nil) != (r.numErrors == 0) {
		t.Error("the error count and the error disagree")
	}
}

// Many tiny elements on the wire do not exhaust memory.
func TestDecodingBombsAreRejectedCheaply(t *testing.T) {
	f := func(outer byte, inner ...byte) {
		t.Helper()
		var body []byte
		element := inner
		if len(inner) == 0 {
			element = []byte{outer, 0}
		}
		for len(body) < 1<<20 {
			body = append(body, element...)
		}
		if len(inner) > 0 {
			body = append([]byte{outer, 0x80, 0x80, 0x40}, body[:1<<20]...)
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err1 := decodeWithin(8<<20, MessageV1, body)
		_, err2 := decodeWithin(8<<20, MessageV2, body)
		runtime.ReadMemStats(&after)
		if took := after.TotalAlloc - before.TotalAlloc; took > 64<<20 {
			t.Errorf("%x %x takes %d MB (%v, %v)", outer, inner, took>>20, err1, err2)
		}
	}
	f(0x0a)          // version 1.0: series
	f(0x1a)          // metadata
	f(0x0a, 0x0a, 0) // labels of one series
	f(0x0a, 0x12, 0) // samples
	f(0x0a, 0x1a, 0) // exemplars
	f(0x0a, 0x22, 0) // histograms
	f(0x22)          // version 2.0: symbols
	f(0x2a)          // series
	f(0x2a, 0x12, 0) // samples
	f(0x2a, 0x1a, 0) // histograms
	f(0x2a, 0x22, 0) // exemplars
}
