package e2e

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/golang/snappy"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"

	"github.com/divvy-collector/divvy/testkit/testbed"
)

// Values of protobuf_message.
const (
	message1 = "prometheus.WriteRequest"
	message2 = "io.prometheus.write.v2.Request"
)

// A writeRequest is a remote write request and the status of its response.
type writeRequest struct {
	at     time.Time
	method string
	header http.Header
	body   []byte // compressed
	err    error  // from decoding
	v2     *writev2.Request
	series []sentSeries // of either version
	status int          // of the response
	unread bool         // the receiver responded with 2xx but ignored the body
}

// isAccepted reports whether the receiver has the samples.
func (r *writeRequest) isAccepted() bool { return r.status/100 == 2 && !r.unread }

// A sentSeries is one series of a request, with its labels in the order sent.
type sentSeries struct {
	name       string // of the metric
	labels     [][2]string
	samples    []writev2.Sample // without start timestamps in 1.0
	histograms []writev2.Histogram
	exemplars  int
}

// key names the series.
func (s sentSeries) key() string { return fmt.Sprint(s.labels) }

// label returns the value of a label, or "".
func (s sentSeries) label(name string) string {
	for _, l := range s.labels {
		if l[0] == name {
			return l[1]
		}
	}
	return ""
}

// decodeWriteRequest reads a request with Prometheus' own types.
func decodeWriteRequest(req *http.Request) *writeRequest {
	r := &writeRequest{at: time.Now(), method: req.Method, header: req.Header}
	var msg []byte
	if r.body, r.err = io.ReadAll(req.Body); r.err == nil {
		msg, r.err = snappy.Decode(nil, r.body) // the block format, and no other
	}
	if r.err != nil {
		return r
	}
	if strings.Contains(req.Header.Get("Content-Type"), message2) {
		r.v2 = &writev2.Request{}
		r.err = r.v2.Unmarshal(msg)
		if r.err == nil {
			r.err = r.resolveSymbols()
		}
		return r
	}
	var one prompb.WriteRequest
	r.err = one.Unmarshal(msg)
	for _, ts := range one.Timeseries {
		e := sentSeries{exemplars: len(ts.Exemplars)}
		for _, p := range ts.Labels {
			e.labels = append(e.labels, [2]string{p.Name, p.Value})
		}
		for _, s := range ts.Samples {
			e.samples = append(e.samples, writev2.Sample{Value: s.Value, Timestamp: s.Timestamp})
		}
		for _, h := range ts.Histograms {
			e.histograms = append(e.histograms, writev2.Histogram{Timestamp: h.Timestamp, Sum: h.Sum})
		}
		r.addSeries(e)
	}
	return r
}

// resolveSymbols reads the series of a request of 2.0.
func (r *writeRequest) resolveSymbols() error {
	for _, ts := range r.v2.Timeseries {
		e := sentSeries{samples: ts.Samples, histograms: ts.Histograms, exemplars: len(ts.Exemplars)}
		refs := ts.LabelsRefs
		for _, x := range ts.Exemplars {
			refs = slices.Concat(refs, x.LabelsRefs)
		}
		refs = append(slices.Clip(refs), ts.Metadata.HelpRef, ts.Metadata.UnitRef)
		if len(ts.LabelsRefs)%2 != 0 || int(slices.Max(refs)) >= len(r.v2.Symbols) {
			return errors.New("references do not come in pairs, or point to no symbol")
		}
		for pair := range slices.Chunk(ts.LabelsRefs, 2) {
			e.labels = append(e.labels, [2]string{r.v2.Symbols[pair[0]], r.v2.Symbols[pair[1]]})
		}
		r.addSeries(e)
	}
	return nil
}

func (r *writeRequest) addSeries(e sentSeries) {
	e.name = e.label("__name__")
	r.series = append(r.series, e)
}

// A scriptedBackend is a remote write receiver with scripted responses. It records the requests.
type scriptedBackend struct {
	// respond returns the response to the n-th request that has series, counted from 0. A status of
	// 0 means 204. It is called by one goroutine at a time.
	respond func(n int, r *writeRequest, h http.Header) (status int, text string)

	mu  sync.Mutex
	got []*writeRequest // requests that have series or cannot be decoded
}

// ServeHTTP handles one request. For 2.0 it reports the written counts, as the specification
// requires.
func (b *scriptedBackend) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	r := decodeWriteRequest(req)
	b.mu.Lock()
	defer b.mu.Unlock()
	r.status = http.StatusNoContent
	if r.err == nil && len(r.series) == 0 {
		w.WriteHeader(r.status) // metadata of 1.0
		return
	}
	var samples, histograms, exemplars int
	for _, e := range r.series {
		samples = samples + len(e.samples)
		histograms = histograms + len(e.histograms)
		exemplars = exemplars + e.exemplars
	}
	if r.v2 != nil {
		w.Header().Set("X-Prometheus-Remote-Write-Samples-Written", fmt.Sprint(samples))
		w.Header().Set("X-Prometheus-Remote-Write-Histograms-Written", fmt.Sprint(histograms))
		w.Header().Set("X-Prometheus-Remote-Write-Exemplars-Written", fmt.Sprint(exemplars))
	}
	text := ""
	if b.respond != nil {
		if status, body := b.respond(len(b.got), r, w.Header()); status != 0 {
			r.status, text = status, body
		}
	}
	b.got = append(b.got, r)
	w.WriteHeader(r.status)
	io.WriteString(w, text)
}

func (b *scriptedBackend) requests() []*writeRequest {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.got)
}

// A sampleID identifies one sample of one series.
type sampleID struct {
	series string
	t      int64
}

// countSamples returns how often each sample was accepted, and the samples that were only rejected.
// It ignores series with the label defect.
func (b *scriptedBackend) countSamples() (accepted map[sampleID]int, rejected map[sampleID]bool) {
	accepted, rejected = map[sampleID]int{}, map[sampleID]bool{}
	for _, r := range b.requests() {
		for _, e := range r.series {
			for _, s := range e.samples {
				switch p := (sampleID{e.key(), s.Timestamp}); {
				case e.label("defect") != "":
				case r.isAccepted():
					accepted[p]++
				default:
					rejected[p] = true
				}
			}
		}
	}
	maps.DeleteFunc(rejected, func(p sampleID, _ bool) bool { return accepted[p] > 0 })
	return accepted, rejected
}

// listStaleMarkers returns the staleness markers of a metric.
func (b *scriptedBackend) listStaleMarkers(name string) (markers []writev2.Sample) {
	for _, e := range flattenSeries(b.requests()) {
		for _, s := range e.samples {
			if e.name == name && value.IsStaleNaN(s.Value) {
				markers = append(markers, s)
			}
		}
	}
	return markers
}

// serveOpenMetrics serves text(n) for the n-th scrape, counted from 0. An empty text causes a 500.
func serveOpenMetrics(text func(n int) string) http.Handler {
	var mu sync.Mutex
	n := 0
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		body := text(n)
		n++
		if body == "" {
			http.Error(w, "out of order", http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/openmetrics-text; version=1.0.0; charset=utf-8")
		io.WriteString(w, body+"# EOF\n")
	})
}

// counterStart is the creation time of richTarget's counters, in Unix seconds.
var counterStart = time.Now().Add(-time.Hour).Unix()

// richTarget returns a page with varied types and values. Only the first two have the series
// passing.
func richTarget(n int) string {
	text := fmt.Sprintf(`# HELP requests Requests that were answered.
# TYPE requests counter
requests_total{path="/b",code="200"} 7 # {trace_id="4bf92f35"} 1.5
requests_created{path="/b",code="200"} %d
# HELP heat_celsius How warm it is.
# TYPE heat_celsius gauge
# UNIT heat_celsius celsius
heat_celsius{zone="ä",empty="",area="1"} -1.5
heat_celsius{zone="nan"} NaN
heat_celsius{zone="inf"} -Inf
heat_celsius{job="mine"} 0.123456789012345
# TYPE wait_seconds histogram
wait_seconds_bucket{le="0.5"} 1
wait_seconds_bucket{le="+Inf"} 2
wait_seconds_sum 3
wait_seconds_count 2
# TYPE dated gauge
dated 1 %d.5
`, counterStart, counterStart+int64(n))
	if n < 2 {
		text += "# TYPE passing gauge\npassing 1\n"
	}
	return text
}

// nativeTarget has a native histogram.
func nativeTarget() http.Handler {
	h := prometheus.NewHistogram(prometheus.HistogramOpts{Name: "native", Help: "A native histogram.", NativeHistogramBucketFactor: 1.1})
	h.Observe(1.5)
	registry := prometheus.NewRegistry()
	registry.MustRegister(h)
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
}

// formatScrape returns a component that scrapes one target of the fixture each second.
func (fx *fixture) formatScrape(name, more string) string {
	return fmt.Sprintf(`prometheus.scrape %[1]q {
  targets         = [{"__address__" = "%[2]s:29101", "instance" = %[1]q}]
  metrics_path    = "/%[1]s"
  job_name        = "spec"
  scrape_interval = "1s"
  scrape_timeout  = "1s"
  forward_to      = [prometheus.remote_write.sink.receiver]
%[3]s}
`, name, fx.host, more)
}

// recordRequests runs divvy on varied targets until some series have gone stale, and returns all
// requests.
func recordRequests(t *testing.T, message string) []*writeRequest {
	t.Helper()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1, Series: 1})
	receiver := &scriptedBackend{}
	mux := http.NewServeMux()
	mux.Handle("/push", receiver)
	mux.Handle("/rich", serveOpenMetrics(richTarget))
	mux.Handle("/native", nativeTarget())
	mux.Handle("/failing", serveOpenMetrics(func(n int) string {
		if n < 2 {
			return "# TYPE short gauge\nshort 1\n"
		}
		return ""
	}))
	mux.Handle("/leaving", serveOpenMetrics(func(int) string { return "# TYPE here gauge\nhere 1\n" }))
	mux.Handle("/twofold", serveOpenMetrics(func(int) string { return "# TYPE twice gauge\ntwice{a=\"1\",b=\"2\",a=\"3\"} 1\n" }))
	server := fx.serve(fx.host+":29101", mux)
	defer server.Close()

	config := fx.formatScrape("rich", "  honor_metadata = true\n  start_timestamp_zero_ingestion = true\n") +
		fx.formatScrape("native", "  scrape_native_histograms = true\n") + fx.formatScrape("failing", "") + fx.formatScrape("twofold", "") +
		fmt.Sprintf(`prometheus.remote_write "sink" {
  endpoint {
    url                    = "http://%s:29101/push"
    protobuf_message       = %q
    send_native_histograms = true
    headers                = {"X-Scope-OrgID" = "team"}
  }
}
`, fx.host, message)
	d := fx.newDivvy()
	d.args = []string{"--stability.level=experimental"}
	leaving := fmt.Sprintf(`{"__address__" = "%s:29101", "__metrics_path__" = "/leaving", "instance" = "leaving"}, `, fx.host)
	d.configure(strings.Replace(config, "= [", "= ["+leaving, 1))
	d.start()
	ends := func(name string) func() bool {
		return func() bool { return len(receiver.listStaleMarkers(name)) > 0 }
	}
	fx.waitUntil(20*time.Second, "a series is no longer exposed", ends("passing"))
	fx.waitUntil(20*time.Second, "a target fails", ends("short"))
	d.configure(config)
	if status, body := d.get("/-/reload"); status != http.StatusOK {
		t.Fatalf("reload: status %d: %s", status, body)
	}
	fx.waitUntil(20*time.Second, "a target is gone", ends("here"))
	d.stop()
	return receiver.requests()
}

// Every request meets the requirements of remote write 1.0 or 2.0.
func TestRequestsFollowTheSpecification(t *testing.T) {
	t.Parallel()
	for version, message := range map[string]string{"1.0": message1, "2.0": message2} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			all := recordRequests(t, message)
			for _, r := range all {
				if r.err != nil {
					t.Fatalf("a request cannot be read: %v", r.err)
				}
			}
			checkHeaders(t, all, message)
			checkLabelSets(t, all)
			checkSamples(t, all)
			checkStaleness(t, all)
			if message == message2 {
				checkVersion2(t, all)
			}
		})
	}
}

// checkEachSeries runs a subtest over every series that was sent.
func checkEachSeries(t *testing.T, name string, all []*writeRequest, check func(t *testing.T, e sentSeries)) {
	t.Run(name, func(t *testing.T) {
		for _, r := range all {
			for _, e := range r.series {
				check(t, e)
				if t.Failed() {
					t.Fatalf("in the series %v", e.labels)
				}
			}
		}
	})
}

func checkHeaders(t *testing.T, all []*writeRequest, message string) {
	want := map[string]string{
		"Content-Encoding": "^snappy$", "User-Agent": `^\w+/\S+`, "X-Scope-Orgid": "^team$",
		"Content-Type": "^application/x-protobuf$", "X-Prometheus-Remote-Write-Version": `^0\.1\.0$`,
	}
	if message == message2 {
		want["Content-Type"] = "^application/x-protobuf;proto=" + regexp.QuoteMeta(message2) + "$"
		want["X-Prometheus-Remote-Write-Version"] = `^2\.0\.0$`
	}
	for name, pattern := range want {
		t.Run("header "+name, func(t *testing.T) {
			for _, r := range all {
				if got := r.header.Values(name); r.method != http.MethodPost || len(got) != 1 || !regexp.MustCompile(pattern).MatchString(got[0]) {
					t.Fatalf("%s with %q; want POST with %s", r.method, got, pattern)
				}
			}
		})
	}
	t.Run("body is a snappy block, not a frame", func(t *testing.T) {
		for _, r := range all {
			if n, err := snappy.DecodedLen(r.body); err != nil || n == 0 || strings.HasPrefix(string(r.body), "\xff\x06\x00\x00sNaPpY") {
				t.Fatalf("%d bytes, %v", n, err)
			}
		}
	})
}

func checkLabelSets(t *testing.T, all []*writeRequest) {
	checkEachSeries(t, "label names are sorted and unique", all, func(t *testing.T, e sentSeries) {
		for i := range e.labels[1:] {
			if e.labels[i][0] >= e.labels[i+1][0] {
				t.Error("not ascending")
			}
		}
	})
	checkEachSeries(t, "no label name or value is empty", all, func(t *testing.T, e sentSeries) {
		for _, l := range e.labels {
			if l[0] == "" || l[1] == "" {
				t.Errorf("%q = %q", l[0], l[1])
			}
		}
	})
	names := regexp.MustCompile(`^[a-zA-Z_][a-zA-Z0-9_]*$`)
	checkEachSeries(t, "names are valid and values are UTF-8", all, func(t *testing.T, e sentSeries) {
		for _, l := range e.labels {
			if !names.MatchString(l[0]) || !utf8.ValidString(l[1]) {
				t.Errorf("%q = %q", l[0], l[1])
			}
		}
	})
	checkEachSeries(t, "each series has the labels __name__, job and instance", all, func(t *testing.T, e sentSeries) {
		if e.name == "" || e.label("job") != "spec" || e.label("instance") == "" {
			t.Error("one is missing")
		}
	})
	t.Run("a label of the target does not replace job", func(t *testing.T) {
		if !slices.ContainsFunc(flattenSeries(all), func(e sentSeries) bool { return e.label("exported_job") == "mine" }) {
			t.Error("there is no exported_job")
		}
	})
}

// flattenSeries returns the series of all requests, in order of arrival.
func flattenSeries(all []*writeRequest) (list []sentSeries) {
	for _, r := range all {
		list = append(list, r.series...)
	}
	return list
}

func checkSamples(t *testing.T, all []*writeRequest) {
	t.Run("samples of a series are sent in order, and once", func(t *testing.T) {
		last := map[string]int64{}
		for _, e := range flattenSeries(all) {
			for _, s := range e.samples {
				if s.Timestamp <= last[e.key()] {
					t.Fatalf("%v: %d after %d", e.labels, s.Timestamp, last[e.key()])
				}
				last[e.key()] = s.Timestamp
			}
		}
	})
	checkEachSeries(t, "timestamps are Unix milliseconds", all, func(t *testing.T, e sentSeries) {
		for _, s := range e.samples {
			if age := time.Since(time.UnixMilli(s.Timestamp)); age < -time.Second || age > 2*time.Hour {
				t.Errorf("%d", s.Timestamp)
			}
		}
	})
	t.Run("values and times match the exposed ones", func(t *testing.T) {
		f := func(name, label, is string, ok func(s writev2.Sample) bool) {
			t.Helper()
			i := slices.IndexFunc(flattenSeries(all), func(e sentSeries) bool { return e.name == name && e.label(label) == is })
			if i < 0 {
				t.Errorf("%s with %s=%q is missing", name, label, is)
			} else if s := flattenSeries(all)[i].samples; !ok(s[len(s)-1]) {
				t.Errorf("%s with %s=%q: %v", name, label, is, s)
			}
		}
		equal := func(v float64) func(writev2.Sample) bool {
			return func(s writev2.Sample) bool { return s.Value == v }
		}
		f("heat_celsius", "zone", "ä", equal(-1.5))
		f("heat_celsius", "zone", "inf", equal(math.Inf(-1)))
		f("heat_celsius", "exported_job", "mine", equal(0.123456789012345))
		f("heat_celsius", "zone", "nan", func(s writev2.Sample) bool { return math.IsNaN(s.Value) && !value.IsStaleNaN(s.Value) })
		f("wait_seconds_bucket", "le", "0.5", equal(1))
		f("wait_seconds_bucket", "le", "+Inf", equal(2))
		f("dated", "instance", "rich", func(s writev2.Sample) bool { return s.Timestamp%1000 == 500 })
	})
	t.Run("up reflects the result of the scrape", func(t *testing.T) {
		ups := map[string]string{}
		for _, e := range flattenSeries(all) {
			for _, s := range e.samples {
				if e.name == "up" && !value.IsStaleNaN(s.Value) {
					ups[e.label("instance")] += fmt.Sprint(s.Value)
				}
			}
		}
		for instance, want := range map[string]string{"rich": "^1+$", "native": "^1+$", "failing": "^110+$", "twofold": "^0+$"} {
			if !regexp.MustCompile(want).MatchString(ups[instance]) {
				t.Errorf("%s: up was %s; want %s", instance, ups[instance], want)
			}
		}
	})
	t.Run("native histograms are sent as such", func(t *testing.T) {
		if !slices.ContainsFunc(flattenSeries(all), func(e sentSeries) bool {
			return e.name == "native" && len(e.histograms) > 0 && e.histograms[0].Sum == 1.5
		}) {
			t.Error("none was sent")
		}
	})
	t.Run("exemplars are sent", func(t *testing.T) {
		if !slices.ContainsFunc(flattenSeries(all), func(e sentSeries) bool { return e.name == "requests_total" && e.exemplars > 0 }) {
			t.Error("none was sent")
		}
	})
}

// checkStaleness checks the series that end.
func checkStaleness(t *testing.T, all []*writeRequest) {
	values := regexp.MustCompile("^(3ff0000000000000 )+7ff0000000000002 $") // 1, 1, …, and one marker
	for name, why := range map[string]string{"passing": "a series is no longer exposed", "short": "a target fails", "here": "a target is gone"} {
		t.Run("a staleness marker is sent when "+why, func(t *testing.T) {
			bits := ""
			for _, e := range flattenSeries(all) {
				for _, s := range e.samples {
					if e.name == name {
						bits += fmt.Sprintf("%x ", math.Float64bits(s.Value))
					}
				}
			}
			if !values.MatchString(bits) {
				t.Errorf("bits of the samples: %s", bits)
			}
		})
	}
}

// checkVersion2 checks the features that only 2.0 has.
func checkVersion2(t *testing.T, all []*writeRequest) {
	t.Run("symbols begin with the empty string and are unique", func(t *testing.T) {
		for _, r := range all {
			sorted := slices.Sorted(slices.Values(r.v2.Symbols))
			if r.v2.Symbols[0] != "" || len(slices.Compact(sorted)) != len(r.v2.Symbols) {
				t.Fatalf("%q", r.v2.Symbols)
			}
		}
	})
	checkEachSeries(t, "a series has samples or histograms, never both", all, func(t *testing.T, e sentSeries) {
		if (len(e.samples) == 0) == (len(e.histograms) == 0) {
			t.Errorf("%d samples and %d histograms", len(e.samples), len(e.histograms))
		}
	})
	checkMetric := func(name string, check func(r *writeRequest, ts *writev2.TimeSeries) bool) func(t *testing.T) {
		return func(t *testing.T) {
			for _, r := range all {
				for i, e := range r.series {
					if ts := &r.v2.Timeseries[i]; e.name == name && !check(r, ts) {
						t.Fatalf("%+v with the symbols %q", ts, r.v2.Symbols)
					}
				}
			}
		}
	}
	t.Run("metadata goes with each series", checkMetric("heat_celsius", func(r *writeRequest, ts *writev2.TimeSeries) bool {
		return ts.Metadata.Type == writev2.Metadata_METRIC_TYPE_GAUGE &&
			r.v2.Symbols[ts.Metadata.HelpRef] == "How warm it is." && r.v2.Symbols[ts.Metadata.UnitRef] == "celsius"
	}))
	t.Run("a counter has its start timestamp", checkMetric("requests_total", func(_ *writeRequest, ts *writev2.TimeSeries) bool {
		s := ts.Samples[len(ts.Samples)-1] // the zero at the start itself has none
		return s.Timestamp == counterStart*1000 || s.StartTimestamp == counterStart*1000 || value.IsStaleNaN(s.Value)
	}))
	t.Run("an exemplar has value, time and labels", checkMetric("requests_total", func(r *writeRequest, ts *writev2.TimeSeries) bool {
		return !slices.ContainsFunc(ts.Exemplars, func(x writev2.Exemplar) bool {
			return x.Value != 1.5 || x.Timestamp == 0 || r.v2.Symbols[x.LabelsRefs[0]] != "trace_id"
		})
	}))
}

// The headers that the protocol needs cannot be set by users.
func TestReservedHeadersAreRejected(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1, Series: 1})
	for _, name := range []string{"Content-Encoding", "content-type", "User-Agent", "X-Prometheus-Remote-Write-Version"} {
		d := fx.newDivvy()
		d.configure(fx.formatFleetConfig("", fx.formatEndpoint(29009, fmt.Sprintf("    headers = {%q = \"x\"}\n", name))))
		if out, err := exec.Command(*binary, "validate", d.path("config.alloy")).CombinedOutput(); err == nil || !strings.Contains(string(out), name) {
			t.Errorf("%s: %v, %s", name, err, out)
		}
	}
}
