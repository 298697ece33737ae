package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

const (
	// shopServices is enough for each of three nodes to own outputs of each type.
	shopServices = 6

	// roundTime is the time in which a pod serves one round of requests.
	roundTime = 100 * time.Millisecond
)

// Requests have three durations, whose sums are exact. Each has a classic bucket, and a native one
// at schema 0.
var (
	shopDurations   = [3]float64{0.25, 1, 4}
	shopBounds      = [3]float64{0.3, 1.5, 4.5}
	shopNativeSpans = []prompb.BucketSpan{{Offset: -2, Length: 1}, {Offset: 1, Length: 1}, {Offset: 1, Length: 1}}
)

// A shop has pods with a counter, a classic and a native histogram, and a gauge. It serves their
// pages and their list for discovery.http, and records each page.
type shop struct {
	addr string

	mu      sync.Mutex
	pods    []*shopPod
	changed time.Time
}

type shopPod struct {
	name, service string
	round         shopValues // the requests of one round
	isPushed      bool
	isRemoved     bool
	started       time.Time
	padding       int    // additional series, which no rule takes
	scrapedBy     string // the node of the last scrape
	pages         []shopPage
}

// A shopPage is the state of a pod at one scrape or push.
type shopPage struct {
	pushedAt    time.Time // zero unless a node has accepted the push
	rounds      float64   // since the start of the pod
	queueLength float64
}

// shopValues determine all series of a pod or a service.
type shopValues struct {
	requests    [3]float64 // by duration
	queueLength float64
}

func (v *shopValues) addRounds(p *shopPod, rounds float64) {
	for i, n := range p.round.requests {
		v.requests[i] += rounds * n
	}
}

func (v shopValues) sumRequests() (count, seconds float64) {
	for i, n := range v.requests {
		count += n
		seconds += n * shopDurations[i]
	}
	return count, seconds
}

// addPods adds a pod of the given age to each service.
func (s *shop) addPods(age time.Duration, isPushed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.changed = time.Now()
	for service := range shopServices {
		n := len(s.pods)
		s.pods = append(s.pods, &shopPod{
			name:     fmt.Sprint("pod", n),
			service:  fmt.Sprint("service", service),
			round:    shopValues{requests: [3]float64{float64(1 + n%5), float64(1 + n%7), float64(1 + n%4)}},
			isPushed: isPushed,
			started:  time.Now().Add(-age),
		})
	}
}

// changePods calls change for the pods of one call of addPods. The first call has the number 0.
func (s *shop) changePods(generation int, change func(*shopPod)) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.changed = time.Now()
	for _, p := range s.pods[generation*shopServices:][:shopServices] {
		change(p)
	}
}

func resetPod(p *shopPod)   { p.started = time.Now() }
func removePod(p *shopPod)  { p.isRemoved = true }
func restorePod(p *shopPod) { p.isRemoved = false }

// hasJustChanged reports whether a node may not have discovered the last change of the pods.
func (s *shop) hasJustChanged() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.changed) < 2*maxSchedulingDelay
}

// listPods returns a copy of the pods.
func (s *shop) listPods() (pods []shopPod) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, p := range s.pods {
		pod := *p
		pod.pages = slices.Clone(p.pages)
		pods = append(pods, pod)
	}
	return pods
}

// recordPage adds the current page of a pod, and returns its values and its number.
func (s *shop) recordPage(index int, node string) (v shopValues, number int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	p := s.pods[index]
	number = len(p.pages)
	page := shopPage{rounds: float64(1 + time.Since(p.started)/roundTime), queueLength: float64(1 + (index+7*number)%23)}
	p.pages = append(p.pages, page)
	p.scrapedBy = node

	v.queueLength = page.queueLength
	v.addRounds(p, page.rounds)
	return v, number
}

func (s *shop) recordPush(index, number int, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pods[index].pages[number].pushedAt = at
}

func (s *shop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	pods := s.listPods()
	index := slices.IndexFunc(pods, func(p shopPod) bool { return p.name == strings.TrimPrefix(r.URL.Path, "/") })
	if index < 0 {
		s.serveTargets(w, pods)
		return
	}

	format := expfmt.NewFormat(expfmt.TypeProtoDelim)
	w.Header().Set("Content-Type", string(format))
	encoder := expfmt.NewEncoder(w, format)

	v, number := s.recordPage(index, r.Header.Get(testbed.NodeHeader))
	families := append(v.buildFamilies(), newGaugeFamily("shop_page", float64(number)))
	for i := range pods[index].padding {
		families = append(families, newGaugeFamily(fmt.Sprint("padding_", i), 1))
	}
	for _, family := range families {
		_ = encoder.Encode(family) // the scrape fails
	}
}

func (s *shop) serveTargets(w http.ResponseWriter, pods []shopPod) {
	groups := []map[string]any{}
	for _, p := range pods {
		if !p.isPushed && !p.isRemoved {
			lset := map[string]string{"__metrics_path__": "/" + p.name, "instance": p.name, "service": p.service}
			groups = append(groups, map[string]any{"targets": []string{s.addr}, "labels": lset})
		}
	}

	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(groups) // the node repeats its request
}

func newFamily(name string, typ dto.MetricType, m *dto.Metric) *dto.MetricFamily {
	return &dto.MetricFamily{Name: &name, Type: &typ, Metric: []*dto.Metric{m}}
}

func newGaugeFamily(name string, v float64) *dto.MetricFamily {
	return newFamily(name, dto.MetricType_GAUGE, &dto.Metric{Gauge: &dto.Gauge{Value: &v}})
}

// buildFamilies returns the metrics for a scrape.
func (v shopValues) buildFamilies() []*dto.MetricFamily {
	count, seconds := v.sumRequests()
	classic := &dto.Histogram{SampleCount: new(uint64(count)), SampleSum: &seconds}
	native := &dto.Histogram{SampleCount: new(uint64(count)), SampleSum: &seconds, Schema: new(int32(0))}

	var below, previous float64
	for i, n := range v.requests {
		below += n
		classic.Bucket = append(classic.Bucket, &dto.Bucket{UpperBound: &shopBounds[i], CumulativeCount: new(uint64(below))})

		span := shopNativeSpans[i]
		native.PositiveSpan = append(native.PositiveSpan, &dto.BucketSpan{Offset: &span.Offset, Length: &span.Length})
		native.PositiveDelta = append(native.PositiveDelta, int64(n-previous))
		previous = n
	}

	return []*dto.MetricFamily{
		newFamily("shop_requests_total", dto.MetricType_COUNTER, &dto.Metric{Counter: &dto.Counter{Value: &count}}),
		newFamily("shop_classic_seconds", dto.MetricType_HISTOGRAM, &dto.Metric{Histogram: classic}),
		newFamily("shop_native_seconds", dto.MetricType_HISTOGRAM, &dto.Metric{Histogram: native}),
		newGaugeFamily("shop_queue_length", v.queueLength),
	}
}

// buildSeries returns the same metrics for remote write, with the given names and values of labels.
func (v shopValues) buildSeries(at time.Time, pairs ...string) (list []prompb.TimeSeries) {
	buildLabels := func(name string, more ...string) []prompb.Label {
		return prompb.FromLabels(labels.FromStrings(slices.Concat(pairs, more, []string{"__name__", name})...), nil)
	}
	add := func(name string, value float64, more ...string) {
		samples := []prompb.Sample{{Timestamp: at.UnixMilli(), Value: value}}
		list = append(list, prompb.TimeSeries{Labels: buildLabels(name, more...), Samples: samples})
	}

	count, seconds := v.sumRequests()
	add("shop_requests_total", count)
	add("shop_queue_length", v.queueLength)
	add("shop_classic_seconds_count", count)
	add("shop_classic_seconds_sum", seconds)
	add("shop_classic_seconds_bucket", count, "le", "+Inf")

	below := 0.0
	for i, n := range v.requests {
		below += n
		add("shop_classic_seconds_bucket", below, "le", fmt.Sprint(shopBounds[i]))
	}

	native := prompb.Histogram{
		Timestamp:      at.UnixMilli(),
		Count:          &prompb.Histogram_CountFloat{CountFloat: count},
		ZeroCount:      &prompb.Histogram_ZeroCountFloat{},
		Sum:            seconds,
		PositiveSpans:  shopNativeSpans,
		PositiveCounts: v.requests[:],
	}
	return append(list, prompb.TimeSeries{Labels: buildLabels("shop_native_seconds"), Histograms: []prompb.Histogram{native}})
}
