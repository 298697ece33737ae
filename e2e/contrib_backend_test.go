package e2e

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/grafana/loki/pkg/push"
	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/prompb"
	"go.opentelemetry.io/collector/pdata/plog/plogotlp"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
)

// A contribBackend receives remote write, Loki's and Zipkin's protocols, and OTLP. It records one
// line for each item, so that the lines do not depend on batching.
type contribBackend struct {
	t       *testing.T
	ignored []string // fields of OTLP's JSON to remove

	mu    sync.Mutex
	lines []string
}

func (b *contribBackend) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	items, err := b.decodeRequest(r)
	if err != nil {
		b.t.Errorf("decode a request for %s: %v", r.URL.Path, err)
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	prefix := fmt.Sprintf("%s auth=%q tenant=%q ", r.URL.Path, r.Header.Get("Authorization"), r.Header.Get("X-Scope-OrgID"))
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, item := range items {
		b.lines = append(b.lines, prefix+item)
	}
}

func (b *contribBackend) listLines() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.lines)
}

func (b *contribBackend) decodeRequest(r *http.Request) ([]string, error) {
	body, err := readUncompressedBody(r)
	if err != nil {
		return nil, err
	}

	switch r.URL.Path {
	case "/api/v1/write":
		return formatWriteRequest(body)
	case "/loki/api/v1/push":
		return formatPushRequest(body)
	case "/api/v2/spans":
		return formatZipkinSpans(body)
	case "/v1/metrics":
		return b.formatOTLP(pmetricotlp.NewExportRequest(), body, "resourceMetrics", "scopeMetrics", "metrics")
	case "/v1/logs":
		return b.formatOTLP(plogotlp.NewExportRequest(), body, "resourceLogs", "scopeLogs", "logRecords")
	case "/v1/traces":
		return b.formatOTLP(ptraceotlp.NewExportRequest(), body, "resourceSpans", "scopeSpans", "spans")
	}
	return nil, fmt.Errorf("unknown path %q", r.URL.Path)
}

func readUncompressedBody(r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}

	// Loki's protocol uses Snappy without a header that says so.
	if r.Header.Get("Content-Encoding") == "snappy" || r.URL.Path == "/loki/api/v1/push" {
		return s2.Decode(nil, body)
	}
	if r.Header.Get("Content-Encoding") != "gzip" {
		return body, nil
	}

	reader, err := gzip.NewReader(bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(reader)
}

func formatWriteRequest(body []byte) (lines []string, err error) {
	var request prompb.WriteRequest
	if err := request.Unmarshal(body); err != nil {
		return nil, err
	}

	for _, series := range request.Timeseries {
		var name strings.Builder
		for _, label := range series.Labels {
			fmt.Fprintf(&name, "%s=%q ", label.Name, label.Value)
		}

		for _, sample := range series.Samples {
			lines = append(lines, fmt.Sprintf("%s%v @%d", &name, sample.Value, sample.Timestamp))
		}
		for _, h := range series.Histograms {
			lines = append(lines, fmt.Sprintf("%s%s @%d", &name, h.ToFloatHistogram(), h.Timestamp))
		}
		for _, exemplar := range series.Exemplars {
			lines = append(lines, fmt.Sprintf("%sexemplar %s", &name, &exemplar))
		}
	}

	for _, metadata := range request.Metadata {
		lines = append(lines, "metadata "+metadata.String())
	}
	return lines, nil
}

func formatPushRequest(body []byte) (lines []string, err error) {
	var request push.PushRequest
	if err := request.Unmarshal(body); err != nil {
		return nil, err
	}

	for _, stream := range request.Streams {
		for _, entry := range stream.Entries {
			lines = append(lines, fmt.Sprintf("%s @%d %s %v", stream.Labels, entry.Timestamp.UnixNano(), entry.Line, entry.StructuredMetadata))
		}
	}
	return lines, nil
}

func formatZipkinSpans(body []byte) (lines []string, err error) {
	var spans []json.RawMessage
	if err := json.Unmarshal(body, &spans); err != nil {
		return nil, err
	}

	for _, span := range spans {
		lines = append(lines, string(span))
	}
	return lines, nil
}

// An otlpMessage is an export request of any signal.
type otlpMessage interface {
	UnmarshalProto([]byte) error
	MarshalJSON() ([]byte, error)
}

// formatOTLP returns the items of a request as JSON. levels names the nested lists that lead to them.
func (b *contribBackend) formatOTLP(request otlpMessage, body []byte, levels ...string) ([]string, error) {
	if err := request.UnmarshalProto(body); err != nil {
		return nil, err
	}
	text, err := request.MarshalJSON()
	if err != nil {
		return nil, err
	}

	var tree map[string]any
	if err := json.Unmarshal(text, &tree); err != nil {
		return nil, err
	}

	b.normalise(tree)
	return flattenOTLP(tree, levels), nil
}

// normalise removes the ignored fields below node, and sorts the lists whose order has no meaning.
func (b *contribBackend) normalise(node any) {
	switch node := node.(type) {
	case []any:
		for _, child := range node {
			b.normalise(child)
		}

	case map[string]any:
		maps.DeleteFunc(node, func(name string, _ any) bool { return slices.Contains(b.ignored, name) })
		for _, child := range node {
			b.normalise(child)
		}

		pairs, _ := node["kvlistValue"].(map[string]any)
		for _, unordered := range []any{node["attributes"], node["dataPoints"], pairs["values"]} {
			list, _ := unordered.([]any)
			slices.SortFunc(list, func(x, y any) int { return strings.Compare(formatOTLPNode(x), formatOTLPNode(y)) })
		}
	}
}

// flattenOTLP returns a line for each item below node, which starts with the other fields of its parents.
func flattenOTLP(node map[string]any, levels []string) (lines []string) {
	if len(levels) == 0 {
		return []string{formatOTLPNode(node)}
	}

	children, _ := node[levels[0]].([]any)
	delete(node, levels[0])
	for _, child := range children {
		for _, line := range flattenOTLP(child.(map[string]any), levels[1:]) {
			lines = append(lines, formatOTLPNode(node)+" "+line)
		}
	}
	return lines
}

// formatOTLPNode returns decoded JSON as text, with sorted fields.
func formatOTLPNode(node any) string {
	text, _ := json.Marshal(node) // decoded JSON can always be encoded
	return string(text)
}
