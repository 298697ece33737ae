package protopage

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"
)

// newPage returns a page of the Go client library, with all types of metrics.
func newPage(t testing.TB, seed uint64) []byte {
	r, registry := rand.New(rand.NewPCG(seed, 1)), prometheus.NewRegistry()
	names := []string{"code", "Upper", "zone", "co"}[:1+r.IntN(4)]
	counter := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "c_total", Help: "Help."}, names)
	gauge := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "g"}, names)
	summary := prometheus.NewSummaryVec(prometheus.SummaryOpts{Name: "s", Objectives: []map[float64]float64{nil, {0.5: 0.1, 1: 0.1}}[r.IntN(2)]}, names)
	histogram := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name: "h", Buckets: [][]float64{nil, {-1, 0, 0.5}}[r.IntN(2)], NativeHistogramBucketFactor: float64(r.IntN(4)), NativeHistogramMaxExemplars: r.IntN(3) - 1,
	}, names)
	registry.MustRegister(counter, gauge, summary, histogram, prometheus.NewUntypedFunc(prometheus.UntypedOpts{Name: "u"}, func() float64 { return 7 }))
	for i := range r.IntN(8) {
		values, trace := []string{fmt.Sprint(i % 2), "", "ä", "x"}[:len(names)], []prometheus.Labels{nil, {"id": fmt.Sprint(i)}}[seed%2]
		counter.WithLabelValues(values...).(prometheus.ExemplarAdder).AddWithExemplar(r.Float64(), trace)
		gauge.WithLabelValues(values...).Set(r.NormFloat64())
		summary.WithLabelValues(values...).Observe(r.Float64())
		histogram.WithLabelValues(values...).(prometheus.ExemplarObserver).ObserveWithExemplar(r.NormFloat64(), trace)
	}
	families, err := registry.Gather()
	var page bytes.Buffer
	for _, f := range families {
		if r.IntN(4) == 0 {
			f.Unit, f.Metric[0].TimestampMs = new("seconds"), new(int64(1234))
		}
		err = errors.Join(err, expfmt.NewEncoder(&page, expfmt.NewFormat(expfmt.TypeProtoDelim)).Encode(f))
	}
	if err != nil {
		t.Fatal(err)
	}
	return page.Bytes()
}

// describePage returns all results of p, except the exemplars that Prometheus' parser may skip.
func describePage(p textparse.Parser) (lines []string) {
	add := func(values ...any) { lines = append(lines, fmt.Sprintf("%q", values)) }
	for natives := 0; ; {
		kind, err := p.Next()
		var text []byte
		var at *int64
		var value any
		switch {
		case err != nil:
			return append(lines, err.Error())
		case kind == textparse.EntryHelp:
			add(p.Help())
		case kind == textparse.EntryUnit:
			add(p.Unit())
		case kind == textparse.EntryType:
			add(p.Type())
			natives = 0
		case kind == textparse.EntrySeries:
			text, at, value = p.Series()
			natives = 0
		default:
			series, t, h, _ := p.Histogram()
			text = series
			at = t
			value = *h
			natives = natives + 1
		}
		if text == nil {
			continue
		}
		var lset labels.Labels
		p.Labels(&lset)
		add(lset, fmt.Sprint(value, p.StartTimestamp()))
		if at != nil {
			add(fmt.Sprint(*at))
		}
		for e := (exemplar.Exemplar{}); natives < 2 && p.Exemplar(&e); e = (exemplar.Exemplar{}) {
			add(fmt.Sprint(e))
		}
	}
}

// compareParsers reports whether p supports the page with all options.
func compareParsers(t *testing.T, p *Parser, page []byte) bool {
	compareNumbers(t, p, page)
	for _, o := range []Options{{}, {Native: true}, {Native: true, Classic: true}} {
		p.Reset(page, o)
		got := describePage(p)
		if p.IsUnusual() || p.mixed {
			return false
		}
		want := describePage(textparse.NewProtobufParser(page, !o.Native, o.Classic, false, false, nil))
		if !slices.Equal(want, got) {
			t.Fatalf("%q with %+v (-Prometheus +ours):\n%s", page, o, cmp.Diff(want, got))
		}
	}
	return true
}

// listNumbers returns the key and the value of each float sample. It also checks that a key has
// only one set of labels.
func listNumbers(t *testing.T, p *Parser, accepts func() bool) (list []string) {
	known := map[string]labels.Labels{}
	for {
		p.ReadNumbers(func(key []byte, value float64) bool {
			ok := accepts()
			if ok {
				list = append(list, fmt.Sprintf("%q %v false false", key, value))
			}
			return ok
		})
		kind, err := p.Next()
		if err != nil {
			return append(list, err.Error())
		}
		if kind != textparse.EntrySeries {
			continue
		}
		key, at, value := p.Series()
		list = append(list, fmt.Sprintf("%q %v %t %t", key, value, at != nil, p.Exemplar(new(exemplar.Exemplar))))
		lset := p.buildLabels()
		if other, ok := known[string(key)]; ok && !labels.Equal(lset, other) {
			t.Fatalf("%s and %s have the key %q", lset, other, key)
		}
		known[string(key)] = lset
	}
}

// compareNumbers checks ReadNumbers against Next, and returns the number of samples that it has offered.
func compareNumbers(t *testing.T, p *Parser, page []byte) (offered int) {
	p.Reset(page, Options{})
	want := listNumbers(t, p, func() bool { return false })
	p.Reset(page, Options{})
	if got := listNumbers(t, p, func() bool { offered++; return offered%4 != 0 }); !slices.Equal(want, got) {
		t.Fatalf("%q (-Next +ReadNumbers):\n%s", page, cmp.Diff(want, got))
	}
	return offered
}

func TestReadNumbersReadsCountersWithStartTimestamps(t *testing.T) {
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.NewCounter(prometheus.CounterOpts{Name: "c"}), prometheus.NewGauge(prometheus.GaugeOpts{Name: "g"}))
	families, err := registry.Gather()
	var page bytes.Buffer
	for _, f := range families {
		err = errors.Join(err, expfmt.NewEncoder(&page, expfmt.NewFormat(expfmt.TypeProtoDelim)).Encode(f))
	}
	if n := compareNumbers(t, new(Parser), page.Bytes()); n != 2 || err != nil {
		t.Errorf("%d samples, want 2: %v", n, err)
	}
}

func TestResultsMatchPrometheus(t *testing.T) {
	synctest.Test(t, compareSeeds) // pages contain the current time
}

func compareSeeds(t *testing.T) {
	var p Parser
	for seed := range uint64(100) {
		page, r := newPage(t, seed), rand.New(rand.NewPCG(seed, 2))
		if !compareParsers(t, &p, page) {
			t.Errorf("seed %d: a page of the client library is unusual", seed)
		}
		for range 30 {
			damaged := bytes.Clone(page)
			damaged[r.IntN(len(page))] ^= 1 << r.IntN(8)
			compareParsers(t, &p, damaged)
		}
	}
}

func FuzzParser(f *testing.F) {
	for seed := range uint64(8) {
		f.Add(newPage(f, seed))
	}
	f.Fuzz(func(t *testing.T, page []byte) { compareParsers(t, new(Parser), page) })
}

func TestFamilyMayMixNativeAndClassicHistograms(t *testing.T) {
	histogram := func(route string, factor float64) prometheus.Histogram {
		h := prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "wait", ConstLabels: prometheus.Labels{"route": route}, Buckets: []float64{1}, NativeHistogramBucketFactor: factor,
		})
		h.Observe(0.5)
		return h
	}

	for _, routes := range [][2]string{{"a", "b"}, {"b", "a"}} {
		registry := prometheus.NewRegistry()
		registry.MustRegister(histogram(routes[0], 1.1), histogram(routes[1], 0))
		families, err := registry.Gather()
		var page bytes.Buffer
		if err := errors.Join(err, expfmt.NewEncoder(&page, expfmt.NewFormat(expfmt.TypeProtoDelim)).Encode(families[0])); err != nil {
			t.Fatal(err)
		}

		var p Parser
		p.Reset(page.Bytes(), Options{Native: true, Classic: true})
		entries := map[textparse.Entry]int{}
		for kind, err := p.Next(); err == nil; kind, err = p.Next() {
			entries[kind]++
		}
		if p.IsUnusual() || entries[textparse.EntryHistogram] != 1 || entries[textparse.EntrySeries] != 8 {
			t.Errorf("native in route %s: entries %v, want 1 histogram and 8 series", routes[0], entries)
		}
	}
}
