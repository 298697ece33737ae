package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/pprof/profile"
	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"

	"github.com/divvy-collector/divvy/testkit/receivers/pyroscope"
	"github.com/divvy-collector/divvy/testkit/testbed"
)

// The queued data in testdata/storage-0358601: samples and metadata for each remote write endpoint,
// and profiles.
var (
	storedSamples = []string{
		`{__name__="order_items", instance="shop-1", job="shop"} {count:2, sum:5, (0.5,1]:1, (2,4]:1} @1797617463700`,
		`{__name__="order_items", instance="shop-1", job="shop"} {count:3, sum:14, (0.5,1]:1, (2,4]:1, (8,16]:1} @1797617464703`,
		`{__name__="order_items", instance="shop-1", job="shop"} {count:4, sum:30, (0.5,1]:1, (2,4]:1, (8,16]:2} @1797617465700`,
		`{__name__="order_items", instance="shop-1", job="shop"} {count:5, sum:55, (0.5,1]:1, (2,4]:1, (8,16]:2, (16,32]:1} @1797617466700`,
		`{__name__="orders_open", instance="shop-1", job="shop"} 8.5 @1797617463700`,
		`{__name__="orders_open", instance="shop-1", job="shop"} 7.5 @1797617464703`,
		`{__name__="orders_open", instance="shop-1", job="shop"} 6.5 @1797617465700`,
		`{__name__="orders_open", instance="shop-1", job="shop"} 5.5 @1797617466700`,
		`{__name__="orders_total", instance="shop-1", job="shop"} 3 @1797617463700`,
		`{__name__="orders_total", instance="shop-1", job="shop"} 6 @1797617464703`,
		`{__name__="orders_total", instance="shop-1", job="shop"} 10 @1797617465700`,
		`{__name__="orders_total", instance="shop-1", job="shop"} 15 @1797617466700`,
		`{__name__="orders_total", instance="shop-1", job="shop"} exemplar {trace_id="order2"} 2 @1797617463700`,
		`{__name__="orders_total", instance="shop-1", job="shop"} exemplar {trace_id="order3"} 3 @1797617464703`,
		`{__name__="orders_total", instance="shop-1", job="shop"} exemplar {trace_id="order4"} 4 @1797617465700`,
		`{__name__="orders_total", instance="shop-1", job="shop"} exemplar {trace_id="order5"} 5 @1797617466701`,
	}
	storedMetadata = []string{
		"order_items HISTOGRAM Items of an order.",
		"orders_open GAUGE Orders being worked on.",
		"orders_total COUNTER Orders taken.",
	}
	storedProfiles = []string{
		`/ingest?format=pprof&from=1800000000&name=shop%7Bservice_name%3Dshop%7D{} pack 10000000`,
		`/ingest?format=pprof&from=1800000001&name=shop%7Bservice_name%3Dshop%7D{} ship 20000000`,
		`{__name__="process_cpu", app_name="process_cpu", service_name="shop", step="pay"} pay 30000000`,
		`{__name__="process_cpu", app_name="process_cpu", service_name="shop", step="refund"} refund 40000000`,
	}
)

// The queues of an older version are delivered completely: each sample, exemplar, histogram,
// metadata entry and profile once. Data that was already acknowledged is not sent again.
func TestStorageOfOlderVersionIsDelivered(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, testbed.FleetConfig{Targets: 1})
	d := fx.newDivvy()
	if err := os.CopyFS(d.storage, os.DirFS(filepath.Join("testdata", "storage-0358601"))); err != nil {
		t.Fatal(err)
	}
	d.args = []string{"--stability.level=experimental"}
	d.configure(fmt.Sprintf(`
prometheus.remote_write "shop" {
  endpoint {
    name                   = "one"
    url                    = "http://%[1]s:29010/one"
    send_native_histograms = true
  }

  endpoint {
    name                   = "two"
    url                    = "http://%[1]s:29010/two"
    protobuf_message       = "io.prometheus.write.v2.Request"
    send_native_histograms = true
  }
}

pyroscope.write "shop" {
  endpoint {
    name = "profiles"
    url  = "http://%[1]s:24040"
  }
}
`, fx.host))
	metrics, profiles := &writeRecorder{lines: map[string][]string{}}, pyroscope.New()
	defer fx.serve(fx.host+":29010", metrics).Close()
	defer fx.serve(fx.host+":24040", profiles).Close()
	d.start()
	fx.waitUntil(20*time.Second, "everything arrives", func() bool {
		all := len(storedSamples) + len(storedMetadata)
		return len(metrics.listLines("/one")) >= all && len(metrics.listLines("/two")) >= all && len(profiles.Pushes()) >= len(storedProfiles)
	})
	d.stop() // a duplicate would arrive by now

	same := func(what string, want, got []string) {
		t.Helper()
		want, got = slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got))
		if d := cmp.Diff(want, got); d != "" {
			t.Errorf("%s (-want +got):\n%s", what, d)
		}
	}
	same("remote write 1.0", slices.Concat(storedSamples, storedMetadata), metrics.listLines("/one"))
	same("remote write 2.0", slices.Concat(storedSamples, storedMetadata), metrics.listLines("/two"))
	same("profiles", storedProfiles, describeProfiles(t, profiles.Pushes()))
}

// describeProfiles returns a line for each profile.
func describeProfiles(t *testing.T, list []pyroscope.Push) (lines []string) {
	t.Helper()
	for _, p := range list {
		raw, err := profile.ParseData(p.Raw)
		if err != nil || len(raw.Sample) != 1 {
			t.Fatalf("profile from %s%s: %v", p.URL, p.Labels, err)
		}
		s := raw.Sample[0]
		lines = append(lines, fmt.Sprintf("%s%s %s %d", p.URL, p.Labels, s.Location[0].Line[0].Function.Name, s.Value[0]))
	}
	return lines
}

// A writeRecorder decodes both versions of remote write with Prometheus' own code, and records a
// line for each item, by request path. Metadata, which version 2.0 repeats in each request, is
// recorded once.
type writeRecorder struct {
	mu    sync.Mutex
	lines map[string][]string
}

// listLines returns the lines of a path.
func (r *writeRecorder) listLines(path string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.lines[path])
}

// ServeHTTP accepts or rejects a request as a whole.
func (r *writeRecorder) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err == nil {
		body, err = s2.Decode(nil, body)
	}
	read := readVersion1
	if strings.Contains(req.Header.Get("Content-Type"), "io.prometheus.write.v2.Request") {
		read = readVersion2
	}
	var lines, metadata []string
	if err == nil {
		lines, metadata, err = read(body)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	all := append(r.lines[req.URL.Path], lines...)
	for _, m := range metadata {
		if !slices.Contains(all, m) {
			all = append(all, m)
		}
	}
	r.lines[req.URL.Path] = all
	w.Header().Set("X-Prometheus-Remote-Write-Samples-Written", fmt.Sprint(len(lines)))
	w.WriteHeader(http.StatusNoContent)
}

func readVersion1(body []byte) (lines, metadata []string, err error) {
	var msg prompb.WriteRequest
	if err := msg.Unmarshal(body); err != nil {
		return nil, nil, err
	}
	b := labels.NewScratchBuilder(0)
	for _, s := range msg.Timeseries {
		name := s.ToLabels(&b, nil).String()
		for _, p := range s.Samples {
			lines = append(lines, fmt.Sprint(name, " ", p.Value, " @", p.Timestamp))
		}
		for _, h := range s.Histograms {
			lines = append(lines, fmt.Sprint(name, " ", h.ToIntHistogram(), " @", h.Timestamp))
		}
		for _, e := range s.Exemplars {
			x := e.ToExemplar(&b, nil)
			lines = append(lines, fmt.Sprint(name, " exemplar ", x.Labels, " ", x.Value, " @", x.Ts))
		}
	}
	for _, m := range msg.Metadata {
		metadata = append(metadata, fmt.Sprint(m.MetricFamilyName, " ", m.Type, " ", m.Help))
	}
	return lines, metadata, nil
}

func readVersion2(body []byte) (lines, metadata []string, err error) {
	var msg writev2.Request
	if err := msg.Unmarshal(body); err != nil {
		return nil, nil, err
	}
	b := labels.NewScratchBuilder(0)
	for _, s := range msg.Timeseries {
		set, err := s.ToLabels(&b, msg.Symbols)
		if err != nil {
			return nil, nil, err
		}
		name := set.String()
		for _, p := range s.Samples {
			lines = append(lines, fmt.Sprint(name, " ", p.Value, " @", p.Timestamp))
		}
		for _, h := range s.Histograms {
			lines = append(lines, fmt.Sprint(name, " ", h.ToIntHistogram(), " @", h.Timestamp))
		}
		for _, e := range s.Exemplars {
			x, err := e.ToExemplar(&b, msg.Symbols)
			if err != nil {
				return nil, nil, err
			}
			lines = append(lines, fmt.Sprint(name, " exemplar ", x.Labels, " ", x.Value, " @", x.Ts))
		}
		if help := msg.Symbols[s.Metadata.HelpRef]; help != "" {
			kind := strings.TrimPrefix(s.Metadata.Type.String(), "METRIC_TYPE_")
			metadata = append(metadata, fmt.Sprint(set.Get("__name__"), " ", kind, " ", help))
		}
	}
	return lines, metadata, nil
}
