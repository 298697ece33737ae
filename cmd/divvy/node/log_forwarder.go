package node

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/logs"
)

// A logForwarder forwards divvy's own log to the receivers in write_to of the logging block.
// Logging never waits for them: lines are buffered and forwarded once a second. Lines that do not
// fit are dropped, and an extra line reports their number; stderr still has them.
//
// Records that a receiver logs while it processes these lines are not forwarded, to avoid an
// endless loop.
type logForwarder struct {
	sink atomic.Pointer[logs.Sink] // nil: forwarding is off
	wake chan struct{}             // signals that lines are buffered

	mu      sync.Mutex
	lines   []logs.Entry
	bytes   int
	dropped int
}

// Limits on the size of the buffer and on the time that lines stay in it.
const (
	maxForwardBytes = 1 << 20
	forwardInterval = time.Second
)

// ownStream has the label by which configurations select this log.
var ownStream = &logs.Stream{Labels: labels.FromStrings("component", "alloy")}

func newLogForwarder() *logForwarder { return &logForwarder{wake: make(chan struct{}, 1)} }

// setSinks sets the receivers of the log. An empty list turns forwarding off.
func (f *logForwarder) setSinks(sinks []logs.Sink) {
	if len(sinks) == 0 {
		f.sink.Store(nil)
		return
	}
	to := logs.Fanout(sinks)
	f.sink.Store(&to)
}

// forwardingKey marks the context in which lines are forwarded.
type forwardingKey struct{}

// shouldForward reports whether a record logged with ctx is forwarded.
func (f *logForwarder) shouldForward(ctx context.Context) bool {
	return f.sink.Load() != nil && ctx.Value(forwardingKey{}) == nil
}

// add buffers a line without its trailing line feed.
func (f *logForwarder) add(line []byte) {
	line = bytes.TrimSuffix(line, []byte("\n"))

	f.mu.Lock()
	defer f.mu.Unlock()

	if f.bytes+len(line) > maxForwardBytes {
		f.dropped++
		return
	}
	f.lines = append(f.lines, logs.Entry{Stream: ownStream, Time: time.Now().UnixNano(), Line: bytes.Clone(line)})
	f.bytes += len(line)

	syncs.Notify(f.wake)
}

// drainLines empties the buffer and returns its lines.
func (f *logForwarder) drainLines() []logs.Entry {
	f.mu.Lock()
	defer f.mu.Unlock()

	out := f.lines
	if f.dropped > 0 {
		text := fmt.Appendf(nil, "level=%s msg=%q lines=%d",
			"warn", "log lines were not forwarded to write_to because the buffer was full", f.dropped)
		out = append(out, logs.Entry{Stream: ownStream, Time: time.Now().UnixNano(), Line: text})
	}

	f.lines = nil
	f.bytes = 0
	f.dropped = 0
	return out
}

// Run forwards lines until ctx is done.
func (f *logForwarder) Run(ctx context.Context) {
	forwardCtx := context.WithValue(ctx, forwardingKey{}, true)
	for {
		select {
		case <-f.wake:
		case <-ctx.Done():
			return
		}

		if to := f.sink.Load(); to != nil {
			// A receiver that rejects the lines reports that itself. They are not retried.
			_ = (*to).Append(forwardCtx, f.drainLines())
		}

		select {
		case <-time.After(forwardInterval):
		case <-ctx.Done():
			return
		}
	}
}

// formatHandlers holds one handler for each log format.
type formatHandlers struct{ logfmt, json slog.Handler }

// mapHandlers applies f to both handlers.
func (h formatHandlers) mapHandlers(f func(slog.Handler) slog.Handler) formatHandlers {
	return formatHandlers{f(h.logfmt), f(h.json)}
}

// A forwardingWriter writes each line to the log and to the logForwarder.
type forwardingWriter struct{ out *logOutput }

// Write writes one line.
func (w forwardingWriter) Write(line []byte) (int, error) {
	w.out.forwarder.add(line)
	return w.out.Write(line)
}
