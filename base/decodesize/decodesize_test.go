package decodesize

import (
	"bytes"
	"errors"
	"runtime"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/plog/plogotlp"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// wrapInFields puts content into nested fields, the outermost first.
func wrapInFields(content []byte, path ...protowire.Number) []byte {
	for _, p := range slices.Backward(path) {
		content = protowire.AppendBytes(protowire.AppendTag(nil, p, protowire.BytesType), content)
	}
	return content
}

type request interface {
	UnmarshalProto([]byte) error
	UnmarshalJSON([]byte) error
}

func newRequest(m *Message) request {
	switch m {
	case OTLPMetrics:
		return pmetricotlp.NewExportRequest()
	case OTLPLogs:
		return plogotlp.NewExportRequest()
	}
	return ptraceotlp.NewExportRequest()
}

func measureLiveHeap() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// Each case repeats the last field of its path without content, which is the densest encoding.
func TestEstimateCoversTheMemoryOfTheDecoder(t *testing.T) {
	f := func(m *Message, path ...protowire.Number) {
		t.Helper()
		last := len(path) - 1
		body := wrapInFields(bytes.Repeat(wrapInFields(nil, path[last]), 20_000), path[:last]...)
		estimate, err := m.Estimate(body)
		r, before := newRequest(m), measureLiveHeap()
		err = errors.Join(err, r.UnmarshalProto(body))
		if used := measureLiveHeap() - before; err != nil || estimate < used || estimate > 4*used {
			t.Errorf("fields %v: the estimate is %d bytes, and the decoder keeps %d; %v", path, estimate, used, err)
		}
		runtime.KeepAlive(r)
		runtime.KeepAlive(body)
	}
	for _, m := range []*Message{OTLPMetrics, OTLPLogs, OTLPTraces} {
		f(m, 1)
		f(m, 1, 1, 1)
		f(m, 1, 1, 3)
		f(m, 1, 2)
		f(m, 1, legacyField, 2)
		f(m, 1, 2, 1, 3)
		f(m, 1, 2, 2)
	}
	f(OTLPLogs, 1, 2, 2, 5, 5, 1)
	f(OTLPLogs, 1, 2, 2, 6, 2, 6, 1)
	f(OTLPTraces, 1, 2, 2, 11)
	f(OTLPTraces, 1, 2, 2, 13)
	for _, kind := range []protowire.Number{5, 7, 9, 10, 11} {
		f(OTLPMetrics, 1, 2, 2, kind, 1)
	}
	f(OTLPMetrics, 1, 2, 2, 7, 1, 5)
	f(OTLPMetrics, 1, 2, 2, 11, 1, 6)
}

func TestDeepNestingIsRejectedInEveryAttribute(t *testing.T) {
	nest := func(levels int) (value []byte) {
		for range levels {
			value = wrapInFields(value, 6, 1, 2)
		}
		return value
	}
	f := func(m *Message, attribute ...protowire.Number) {
		t.Helper()
		_, usual := m.Estimate(wrapInFields(wrapInFields(nest(100), 2), attribute...))
		_, deep := m.Estimate(wrapInFields(wrapInFields(nest(200), 2), attribute...))
		if usual != nil || !errors.Is(deep, ErrTooDeep) {
			t.Errorf("fields %v: 100 levels give %v, and 200 give %v", attribute, usual, deep)
		}
	}
	f(OTLPLogs, 1, 1, 1)
	f(OTLPLogs, 1, 2, 1, 3)
	f(OTLPLogs, 1, legacyField, 2, 6)
	f(OTLPTraces, 1, 2, 2, 9)
	f(OTLPTraces, 1, 2, 2, 11, 3)
	f(OTLPTraces, 1, 2, 2, 13, 4)
	f(OTLPMetrics, 1, 2, 2, 12)
	f(OTLPMetrics, 1, 2, 2, 5, 1, 7)
	f(OTLPMetrics, 1, 2, 2, 7, 1, 5, 7)
	f(OTLPMetrics, 1, 2, 2, 9, 1, 9)
	f(OTLPMetrics, 1, 2, 2, 9, 1, 8, 7)
	f(OTLPMetrics, 1, 2, 2, 10, 1, 1)
	f(OTLPMetrics, 1, 2, 2, 10, 1, 11, 7)
	f(OTLPMetrics, 1, 2, 2, 11, 1, 7)
}

func TestEstimateJSON(t *testing.T) {
	f := func(text string, want int, wantErr error) {
		t.Helper()
		if got, err := EstimateJSON([]byte(text)); got != want || err != wantErr {
			t.Errorf("%.40s: got %d, %v; want %d, %v", text, got, err, want, wantErr)
		}
	}
	f(`{"a":[{},{}]}`, 3*objectBytes+valueBytes, nil)
	f(`{"a":"\"`+strings.Repeat("{", 1000)+`\\"}`, objectBytes, nil)
	f(strings.Repeat("[", MaxDepth), 0, nil)
	f(strings.Repeat("]", 1000)+strings.Repeat("[", MaxDepth+1), 0, ErrTooDeep)
}

// The library's decoders receive only input that the estimate has accepted.
func FuzzOTLP(f *testing.F) {
	f.Add(wrapInFields([]byte("text"), 1, 2, 2, 5, 1))
	f.Add(wrapInFields([]byte{1, 2, 3}, 1, 2, 2, 10, 1, 8, 2))
	f.Add([]byte(`{"resourceSpans":[{"scopeSpans":[{"spans":[{"name":"a","attributes":[{"key":"k","value":{"intValue":"1"}}]}]}]}]}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		fuzztest.CheckCost(t, len(body), func() {
			for _, m := range []*Message{OTLPMetrics, OTLPLogs, OTLPTraces} {
				if n, err := m.Estimate(body); err == nil {
					if n < 0 || n > 128*len(body) {
						t.Errorf("the estimate for %d bytes is %d", len(body), n)
					}
					_ = newRequest(m).UnmarshalProto(body)
				}
				if _, err := EstimateJSON(body); err == nil {
					_ = newRequest(m).UnmarshalJSON(body)
				}
			}
		})
	})
}
