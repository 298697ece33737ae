// Package fuzztest has the checks that fuzz targets of network input share.
//
// The fuzzing engine reports panics, fatal errors and inputs that take ten seconds. It does
// not notice a large allocation, a slow input, or a panic that a server has recovered from.
package fuzztest

import (
	"bytes"
	"compress/gzip"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"runtime/metrics"
	"sync"
	"testing"
)

// The allocations for one input may add up to baseBytes, and bytesPerInputByte for each of
// its bytes. The factor is large because an empty element of two bytes can become a span.
const (
	baseBytes         = 16 << 20
	bytesPerInputByte = 4 << 10
)

// CheckAllocation calls decode, and fails the test if the process meanwhile allocates far more
// than an input of inputBytes justifies.
func CheckAllocation(t testing.TB, inputBytes int, decode func()) {
	t.Helper()
	before := readAllocatedBytes()
	decode()
	if n, limit := readAllocatedBytes()-before, uint64(baseBytes+bytesPerInputByte*inputBytes); n > limit {
		t.Errorf("an input of %d bytes has allocated %d MiB; the limit is %d MiB", inputBytes, n>>20, limit>>20)
	}
}

func readAllocatedBytes() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// panicPattern matches the reports of recovered panics by divvy, net/http and the runtime.
var panicPattern = regexp.MustCompile(`panic[=:]|panic (serving|in) |runtime error: |BUG: `)

// A PanicLog is a log that keeps only the first report of a panic. The zero PanicLog is ready.
type PanicLog struct {
	mu     sync.Mutex
	report string
}

// NewLogger returns a logger that writes to l at all levels.
func (l *PanicLog) NewLogger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

func (l *PanicLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.report == "" && panicPattern.Match(line) {
		l.report = string(line)
	}
	return len(line), nil
}

// Check fails the test if a panic has been logged since the previous call.
func (l *PanicLog) Check(t testing.TB) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.report != "" {
		t.Errorf("a panic was recovered: %s", l.report)
	}
	l.report = ""
}

// Pick returns the element of list that a fuzzed number selects.
func Pick[T any](list []T, n uint8) T { return list[int(n)%len(list)] }

// Gzip compresses the content of a seed.
func Gzip(content []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, _ = w.Write(content) // a bytes.Buffer does not fail
	_ = w.Close()
	return b.Bytes()
}

// A Response is an http.RoundTripper that returns the same response for every request, without
// a network.
type Response struct {
	Status      int
	ContentType string
	Body        []byte
}

// RoundTrip implements http.RoundTripper.
func (r Response) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.Body != nil {
		_, _ = io.Copy(io.Discard, req.Body)
		_ = req.Body.Close()
	}
	return &http.Response{
		StatusCode: r.Status, Status: http.StatusText(r.Status), ProtoMajor: 1, ProtoMinor: 1, Request: req,
		Header: http.Header{"Content-Type": {r.ContentType}}, ContentLength: int64(len(r.Body)), Body: io.NopCloser(bytes.NewReader(r.Body)),
	}, nil
}
