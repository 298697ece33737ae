package main

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/e2e/cluster/counts"
	"github.com/divvy-collector/divvy/testkit/receivers"
	"github.com/divvy-collector/divvy/testkit/receivers/loki"
)

// A receiver stores samples by the rules of Prometheus, and lines by those of Loki:
//
//	POST /api/v1/write       remote write 1.0
//	POST /loki/api/v1/push   Loki push
//	POST /outage?on=true     makes both respond with 503
//	GET  /report             counts.Received
//	GET  /has?text=TEXT      whether the labels of a series or a line contain the text
//	GET  /latest?metric=M    the last counts.Sample of each series of the metric
type receiver struct {
	metrics *receivers.Receiver
	logs    *loki.Loki
	isDown  atomic.Bool

	mu     sync.Mutex // held during a push, so that duplicates are attributed to their request
	resent []counts.Resend
}

func serveReceiver([]string) error {
	rc := &receiver{metrics: receivers.New(receivers.Config{}), logs: loki.New(loki.Config{})}

	mux := http.NewServeMux()
	mux.HandleFunc("POST /api/v1/write", rc.unlessDown(rc.serveWrite))
	mux.HandleFunc("POST /loki/api/v1/push", rc.unlessDown(rc.servePush))
	mux.HandleFunc("POST /outage", rc.setOutage)
	mux.HandleFunc("GET /report", rc.serveReport)
	mux.HandleFunc("GET /has", rc.serveSearch)
	mux.HandleFunc("GET /latest", rc.serveLatest)
	return serve(mux)
}

func (rc *receiver) setOutage(_ http.ResponseWriter, r *http.Request) {
	rc.isDown.Store(r.FormValue("on") == "true")
}

// unlessDown reads the whole request before it calls h, so that a sender on a stopped node cannot
// block the other senders.
func (rc *receiver) unlessDown(h func(http.ResponseWriter, *http.Request, []byte)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}

		if rc.isDown.Load() {
			http.Error(w, "simulated outage", http.StatusServiceUnavailable)
			return
		}
		h(w, r, body)
	}
}

func (rc *receiver) serveWrite(w http.ResponseWriter, r *http.Request, body []byte) {
	if r.Header.Get("Content-Encoding") != "snappy" {
		http.Error(w, "only snappy is supported", http.StatusUnsupportedMediaType)
		return
	}

	points, err := decodeWithoutFiller(body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	rc.metrics.Respond(w, r.Header, points)
}

func (rc *receiver) servePush(w http.ResponseWriter, r *http.Request, body []byte) {
	rc.mu.Lock()
	defer rc.mu.Unlock()

	before := rc.logs.Duplicates()
	r.Body = io.NopCloser(bytes.NewReader(body))
	rc.logs.ServeHTTP(w, r)

	if n := rc.logs.Duplicates() - before; n > 0 {
		rc.resent = append(rc.resent, counts.Resend{Time: time.Now(), From: clientAddress(r), Lines: n})
	}
}

func (rc *receiver) serveSearch(w http.ResponseWriter, r *http.Request) {
	text := r.FormValue("text")
	inSeries := slices.ContainsFunc(rc.metrics.Series(), func(s string) bool { return strings.Contains(s, text) })
	inLines := slices.ContainsFunc(rc.logs.Lines(), func(l loki.Line) bool { return strings.Contains(l.Text, text) })

	json.NewEncoder(w).Encode(inSeries || inLines)
}

func (rc *receiver) serveLatest(w http.ResponseWriter, r *http.Request) {
	latest := map[string]counts.Sample{}
	for _, series := range rc.metrics.Series() {
		if labelValue(series, "__name__") != r.FormValue("metric") {
			continue
		}

		if samples := rc.metrics.Samples(series); len(samples) > 0 {
			latest[series] = convertSample(samples[len(samples)-1])
		}
	}

	json.NewEncoder(w).Encode(latest)
}

func (rc *receiver) serveReport(w http.ResponseWriter, _ *http.Request) {
	rc.mu.Lock()
	resent := slices.Clone(rc.resent)
	rc.mu.Unlock()

	json.NewEncoder(w).Encode(counts.Received{
		Counters: rc.listSamples("testbed_scrapes_total", "target"),
		Up:       rc.listSamples("up", "instance"),
		Lines:    rc.countLines(),
		Resent:   resent,
	})
}

// listSamples returns the samples of a metric by target. The label names the target within its pod.
func (rc *receiver) listSamples(metric, label string) map[string][]counts.Sample {
	byTarget := map[string][]counts.Sample{}
	for _, series := range rc.metrics.Series() {
		if labelValue(series, "__name__") != metric {
			continue
		}

		target := counts.TargetName(labelValue(series, "pod"), labelValue(series, label))
		for _, s := range rc.metrics.Samples(series) {
			byTarget[target] = append(byTarget[target], convertSample(s))
		}
	}
	return byTarget
}

func convertSample(s receivers.Sample) counts.Sample {
	sample := counts.Sample{Time: time.UnixMilli(s.T), Stale: value.IsStaleNaN(s.V), Written: s.Written}
	if !sample.Stale {
		sample.Value = uint64(s.V)
	}
	return sample
}

// countLines counts the numbered lines that have the label pod of their writer.
func (rc *receiver) countLines() map[string]map[int]int {
	byWriter := map[string]map[int]int{}
	for _, line := range rc.logs.Lines() {
		writer, number, ok := parseLine(line.Text)
		if !ok || !strings.HasPrefix(labelValue(line.Labels, "pod"), writer) {
			continue
		}

		if byWriter[writer] == nil {
			byWriter[writer] = map[int]int{}
		}
		byWriter[writer][number]++
	}
	return byWriter
}

// labelValue returns the value of a label in text such as {a="b", c="d"}. The value must not
// contain commas or quotation marks.
func labelValue(labels, name string) string {
	for pair := range strings.SplitSeq(strings.Trim(labels, "{}"), ",") {
		if quoted, ok := strings.CutPrefix(strings.TrimSpace(pair), name+"="); ok {
			return strings.Trim(quoted, `"`)
		}
	}
	return ""
}
