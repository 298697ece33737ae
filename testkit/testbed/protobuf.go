package testbed

import (
	"fmt"
	"math/rand/v2"

	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
)

const protobufType = "application/vnd.google.protobuf; proto=io.prometheus.client.MetricFamily; encoding=delimited"

// loadProtobuf returns the page of scrape seq, chosen from a few variants that are encoded once.
// The caller must hold renderMu.
func (t *target) loadProtobuf(seq uint64) []byte {
	for len(t.protobuf) < bodyVariants {
		p := protobufPage{rnd: rand.New(rand.NewPCG(t.n, 1)), pod: "web-7d4b9c6f5-" + t.name, scrape: len(t.protobuf)}
		t.protobuf = append(t.protobuf, p.encode(t.cfg.Series))
	}
	return t.protobuf[seq%bodyVariants]
}

// encodeScrapeCount returns the family with which each page ends.
func (t *target) encodeScrapeCount(seq uint64) []byte {
	m := &dto.Metric{Label: newLabelPairs("target", t.name), Counter: &dto.Counter{Value: new(float64(seq))}}
	return appendFamily(nil, &dto.MetricFamily{
		Name:   new("testbed_scrapes_total"),
		Type:   dto.MetricType_COUNTER.Enum(),
		Metric: []*dto.Metric{m},
	})
}

// A protobufPage generates the metrics of an application as the Go client library encodes them.
type protobufPage struct {
	rnd    *rand.Rand
	pod    string
	scrape int
}

func (p protobufPage) encode(series int) (page []byte) {
	for i := 0; series > 0; i++ {
		f := p.newFamily(i)
		f.Metric = f.Metric[:min(series, len(f.Metric))]
		series -= len(f.Metric)
		page = appendFamily(page, f)
	}
	return page
}

// newFamily returns 12 counters, 4 gauges or 2 native histograms.
func (p protobufPage) newFamily(i int) *dto.MetricFamily {
	f := &dto.MetricFamily{Help: new("Requests that were answered, by route.")}
	created := &timestamppb.Timestamp{Seconds: 1.7e9, Nanos: 123456789}

	for n := range []int{12, 4, 2}[i%3] {
		pairs := newLabelPairs("code", fmt.Sprint(200+n), "method", "GET", "pod", p.pod, "route", "/api/v1/items/{id}")
		m := &dto.Metric{Label: pairs}
		switch i % 3 {
		case 0:
			f.Name = new(fmt.Sprintf("app_http_requests_%d_total", i/3))
			f.Type = dto.MetricType_COUNTER.Enum()
			m.Counter = &dto.Counter{Value: new(float64(p.chooseValue(1e6))), CreatedTimestamp: created}
		case 1:
			f.Name = new(fmt.Sprintf("app_http_requests_%d_in_flight", i/3))
			f.Type = dto.MetricType_GAUGE.Enum()
			m.Gauge = &dto.Gauge{Value: new(float64(p.chooseValue(100)))}
		default:
			f.Name = new(fmt.Sprintf("app_request_duration_%d_seconds", i/3))
			f.Type = dto.MetricType_HISTOGRAM.Enum()
			m.Histogram = p.newHistogram()
			m.Histogram.CreatedTimestamp = created
		}
		f.Metric = append(f.Metric, m)
	}
	return f
}

// chooseValue returns a value. Two in five change from scrape to scrape.
func (p protobufPage) chooseValue(limit int) int {
	if p.rnd.IntN(5) < 3 {
		return p.rnd.IntN(3)
	}
	return p.rnd.IntN(limit) + p.scrape*(1+p.rnd.IntN(97))
}

// newHistogram returns a native histogram with 24 buckets.
func (p protobufPage) newHistogram() *dto.Histogram {
	h := &dto.Histogram{
		Schema:        new(int32(3)),
		ZeroThreshold: new(0x1p-128),
		ZeroCount:     new(uint64(0)),
		PositiveSpan: []*dto.BucketSpan{
			{Offset: new(int32(-60)), Length: new(uint32(20))},
			{Offset: new(int32(5)), Length: new(uint32(4))},
		},
	}

	var total, previous int
	for range 24 {
		count := 1 + p.chooseValue(5000)
		h.PositiveDelta = append(h.PositiveDelta, int64(count-previous))
		total += count
		previous = count
	}

	h.SampleCount = new(uint64(total))
	h.SampleSum = new(0.0173 * float64(total))
	return h
}

func newLabelPairs(pairs ...string) (list []*dto.LabelPair) {
	for i := 0; i < len(pairs); i += 2 {
		list = append(list, &dto.LabelPair{Name: &pairs[i], Value: &pairs[i+1]})
	}
	return list
}

func appendFamily(page []byte, f *dto.MetricFamily) []byte {
	encoded, err := proto.Marshal(f)
	if err != nil {
		panic("BUG: encode a family: " + err.Error())
	}
	return protowire.AppendBytes(page, encoded)
}
