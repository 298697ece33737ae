package scrapecache

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/textparse"
	"google.golang.org/protobuf/encoding/protodelim"
)

func encodeFamilies(t *testing.T, families ...*dto.MetricFamily) []byte {
	var page bytes.Buffer
	for _, f := range families {
		if _, err := protodelim.MarshalTo(&page, f); err != nil {
			t.Fatal(err)
		}
	}
	return page.Bytes()
}

// encodeRandomPage returns a page whose series are mostly the same. A few are missing, repeated,
// have the timestamp, or have their labels in another order. Its histograms are classic ones.
func encodeRandomPage(t *testing.T, r *rand.Rand, timestamp int64) []byte {
	var families []*dto.MetricFamily
	for _, kind := range []dto.MetricType{
		dto.MetricType_COUNTER, dto.MetricType_HISTOGRAM, dto.MetricType_GAUGE_HISTOGRAM, dto.MetricType_GAUGE,
	} {
		family := &dto.MetricFamily{Name: new(kind.String()), Help: new(fmt.Sprint(r.IntN(20) == 0)), Type: &kind}
		for i, name := range []string{"a", "a", "drop", "a"} {
			m := &dto.Metric{Label: []*dto.LabelPair{{Name: &name, Value: new("x")}, {Name: new("id"), Value: new(fmt.Sprint(i))}}}
			switch value := new(r.Float64()); kind {
			case dto.MetricType_COUNTER:
				m.Counter = &dto.Counter{Value: value}
			case dto.MetricType_GAUGE:
				m.Gauge = &dto.Gauge{Value: value}
			default:
				m.Histogram = &dto.Histogram{SampleSum: value}
			}

			switch r.IntN(100) {
			case 0:
				continue
			case 1:
				family.Metric = append(family.Metric, m)
			case 2:
				m.TimestampMs = &timestamp
			case 3:
				slices.Reverse(m.Label)
			}
			family.Metric = append(family.Metric, m)
		}
		families = append(families, family)
	}
	return encodeFamilies(t, families...)
}

func TestDividedProtobufPageGivesTheSameSamplesAndMarkers(t *testing.T) {
	for seed := range uint64(100) {
		r, rules := rand.New(rand.NewPCG(seed, 1)), defaultRules()
		rules.HonorMetadata = seed%2 == 0
		dividedSink, wholeSink := newRecorder(), newRecorder()
		divided, whole := newTestWalk(rules, dividedSink), newTestWalk(rules, wholeSink)
		divided.visit.Target.Native = true
		divided.auditor.every = 7

		for scrape := range 30 {
			page := encodeRandomPage(t, r, divided.t+15_000)
			if scrape == 25 {
				page = page[:r.IntN(len(page))]
			}

			got, _ := scrapeAndCommit(divided, dividedSink, string(page), mediaProtobuf)
			want, _ := scrapeAndCommit(whole, wholeSink, string(page), mediaProtobuf)
			slices.Sort(got)
			slices.Sort(want)

			diff := cmp.Diff(want, got)
			if diff != "" || len(got) == 0 || divided.Tally != whole.Tally || divided.auditor.damaged > 0 {
				t.Fatalf("seed %d, scrape %d: %+v, want %+v (-whole +divided):\n%s", seed, scrape, divided.Tally, whole.Tally, diff)
			}
		}
	}
}

// encodeHistograms returns a page with one family. It has a histogram with an exemplar for each bucket
// factor, of which 0 is a classic one.
func encodeHistograms(t *testing.T, factors ...float64) []byte {
	registry := prometheus.NewRegistry()
	for i, factor := range factors {
		h := prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:                        "wait",
			Help:                        "The wait.",
			ConstLabels:                 prometheus.Labels{"route": fmt.Sprint(i)},
			Buckets:                     []float64{1},
			NativeHistogramBucketFactor: factor,
		})
		h.(prometheus.ExemplarObserver).ObserveWithExemplar(0.5, prometheus.Labels{"trace": fmt.Sprint(i)})
		registry.MustRegister(h)
	}

	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	return encodeFamilies(t, families...)
}

func scrapeNative(t *testing.T, page []byte, keepsClassic bool) *testWalk {
	t.Helper()
	w := newTestWalk(defaultRules(), newRecorder())
	w.visit.Target.Native = true
	w.visit.Target.Classic = keepsClassic

	if err := w.scrape(page, mediaProtobuf); err != nil {
		t.Fatal(err)
	}
	return w
}

func TestEachNativeHistogramKeepsItsExemplars(t *testing.T) {
	w := scrapeNative(t, encodeHistograms(t, 1.1, 1.1, 1.1), false)

	var got []string
	for _, e := range w.batch.Exemplars {
		got = append(got, e.Exemplar.Labels.Get("trace"))
	}
	if want := []string{"0", "1", "2"}; !slices.Equal(got, want) {
		t.Errorf("exemplars of the traces %q, want %q", got, want)
	}
}

// If this test fails after an update of Prometheus, delete readHistograms.
func TestPrometheusSkipsExemplarsOfLaterHistograms(t *testing.T) {
	p := textparse.NewProtobufParser(encodeHistograms(t, 1.1, 1.1, 1.1), false, false, false, false, nil)

	exemplars := 0
	for kind, err := p.Next(); err == nil; kind, err = p.Next() {
		for kind == textparse.EntryHistogram && p.Exemplar(new(exemplar.Exemplar)) {
			exemplars++
		}
	}
	if exemplars != 1 {
		t.Errorf("%d exemplars of three histograms, want 1", exemplars)
	}
}

func TestFamilyMayMixNativeAndClassicHistograms(t *testing.T) {
	for _, factors := range [][]float64{{1.1, 0}, {0, 1.1}} {
		w := scrapeNative(t, encodeHistograms(t, factors...), true)

		if histograms, samples := len(w.batch.Histograms), len(w.batch.Samples); histograms != 1 || samples != 8 {
			t.Errorf("factors %v: %d histograms and %d samples, want 1 and 8", factors, histograms, samples)
		}
	}
}
