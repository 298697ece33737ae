package receive

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/memory/memorytest"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// A measuringSink records the most bytes of labels that an encoder would hold between two commits.
type measuringSink struct {
	*recordingSink
	pending, peak, items int
	next                 map[telemetry.Labels]int64 // time of the next sample
}

func newMeasuringSink(t *testing.T) *measuringSink {
	s := &measuringSink{recordingSink: newRecordingSink(t), next: map[telemetry.Labels]int64{}}
	s.onFlush = func() error { s.pending = 0; return nil }
	return s
}

func (s *measuringSink) Append(b *telemetry.Batch) error {
	add := func(h telemetry.Handle) telemetry.Labels {
		i, _ := s.id.Index(h)
		s.pending += int(s.lsets[i-1].ByteSize())
		s.items++
		return s.lsets[i-1]
	}
	for _, p := range b.Samples {
		lset := add(p.Handle)
		if p.T != s.next[lset] {
			return fmt.Errorf("sample %d is out of order", p.T)
		}
		s.next[lset]++
	}
	for _, p := range b.Histograms {
		add(p.Handle)
	}
	for _, p := range b.Exemplars {
		add(p.Handle)
	}

	s.peak = max(s.peak, s.pending)
	return nil
}

func FuzzHistoryArrivesInParts(f *testing.F) {
	f.Add(uint8(1), uint16(4000), uint16(20_000), uint8(0), uint8(0))
	f.Add(uint8(40), uint16(60_000), uint16(10), uint8(0), uint8(0))
	f.Add(uint8(3), uint16(60_000), uint16(1), uint8(250), uint8(250))
	f.Add(uint8(2), uint16(60_000), uint16(40_000), uint8(0), uint8(0))

	f.Fuzz(func(t *testing.T, count uint8, labelBytes, samples uint16, histograms, exemplars uint8) {
		items := int(count) * (int(samples) + int(histograms) + int(exemplars))
		if items > 100_000 {
			t.Skip("the request may exceed other limits")
		}

		var req prompb.WriteRequest
		for i := range int(count) {
			s := seriesV1([]string{"__name__", "m" + strconv.Itoa(i), "plan", strings.Repeat("x", int(labelBytes))})
			for at := range int64(samples) {
				s.Samples = append(s.Samples, prompb.Sample{Timestamp: at})
			}
			s.Histograms = slices.Repeat([]prompb.Histogram{prompb.FromIntHistogram(7, integerHistogram)}, int(histograms))
			s.Exemplars = make([]prompb.Exemplar, exemplars)
			req.Timeseries = append(req.Timeseries, s)
		}

		sink := newMeasuringSink(t)
		r := newReceiver(t, Config{}, sink)
		var code int
		fuzztest.CheckCost(t, req.Size()/64, func() { code = post(r, encodeV1(req)).Code })

		const otherLabelBytes = 32
		switch {
		case code == http.StatusRequestEntityTooLarge && items*(int(labelBytes)+otherLabelBytes) > 2<<30 && sink.items == 0:
		case code != http.StatusNoContent || items*int(labelBytes) > 2<<30:
			t.Errorf("status %d for %d items with %d bytes of labels", code, items, labelBytes)
		case sink.items != items || sink.peak > memory.PartBytes+1<<20:
			t.Errorf("%d of %d items have arrived, up to %d bytes at once", sink.items, items, sink.peak)
		}
	})
}

// Each reference to a symbol takes one byte.
func TestRepeatedSymbolsAreReserved(t *testing.T) {
	account, _ := memorytest.NewAccount(40 << 20)
	r := newReceiver(t, Config{Messages: []string{MessageV2}, Metadata: true, Memory: account}, newRecordingSink(t))
	symbols := []string{"", "__name__", "m", strings.Repeat("x", 1<<20)}

	f := func(wantCode int, series ...writev2.TimeSeries) {
		t.Helper()
		body := encodeV2(writev2.Request{Symbols: symbols, Timeseries: series})
		fuzztest.CheckCost(t, 8<<10, func() {
			if code := post(r, body, "Content-Type", typeV2).Code; code != wantCode {
				t.Errorf("status %d; want %d", code, wantCode)
			}
		})
	}
	repeat := func(s writev2.TimeSeries) []writev2.TimeSeries { return slices.Repeat([]writev2.TimeSeries{s}, 200) }

	short, long := []uint32{1, 2}, []uint32{1, 3}
	f(http.StatusNoContent, writev2.TimeSeries{LabelsRefs: long})
	f(http.StatusRequestEntityTooLarge, repeat(writev2.TimeSeries{LabelsRefs: long})...)
	f(http.StatusRequestEntityTooLarge, repeat(writev2.TimeSeries{LabelsRefs: short, Metadata: writev2.Metadata{HelpRef: 3}})...)
	f(http.StatusRequestEntityTooLarge, repeat(writev2.TimeSeries{LabelsRefs: short, Exemplars: []writev2.Exemplar{{LabelsRefs: long}}})...)

	// The error of each invalid exemplar names its series.
	f(http.StatusBadRequest, writev2.TimeSeries{LabelsRefs: long, Exemplars: slices.Repeat([]writev2.Exemplar{{LabelsRefs: []uint32{1}}}, 200)})
}
