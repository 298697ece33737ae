package main

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
)

// A logForwarder passes divvy's own log on to the receivers that write_to of the logging block
// names. Whoever logs does not wait for them: lines are collected and passed on once a
// second. What has no room is counted, and said in a line of its own; stderr has it all.
//
// What a receiver logs while it takes these lines is not passed on: it would never end.
type logForwarder struct {
	sink atomic.Pointer[logs.Sink] // nil: nobody wants the log
	wake chan struct{}             // has a token if there is something to pass on

	mu      sync.Mutex
	lines   []logs.Entry
	bytes   int
	dropped int
}

// What is kept until it is passed on, at most.
const (
	maxForwardBytes = 1 << 20
	forwardInterval = time.Second
)

// ownStream has the label that configurations know this log by.
var ownStream = &logs.Stream{Labels: labels.FromStrings("component", "alloy")}

func newLogForwarder() *logForwarder { return &logForwarder{wake: make(chan struct{}, 1)} }

// setSinks makes sinks those who get the log; none: it is passed on to nobody.
func (o *logForwarder) setSinks(sinks []logs.Sink) {
	if len(sinks) == 0 {
		o.sink.Store(nil)
		return
	}
	to := logs.Fanout(sinks)
	o.sink.Store(&to)
}

// forwardingKey marks the context in which lines are passed on.
type forwardingKey struct{}

// shouldForward reports whether a record of ctx is to be passed on.
func (o *logForwarder) shouldForward(ctx context.Context) bool {
	return o.sink.Load() != nil && ctx.Value(forwardingKey{}) == nil
}

// add keeps a line, with the line feed at its end, to be passed on.
func (o *logForwarder) add(line []byte) {
	line = bytes.TrimSuffix(line, []byte("\n"))
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.bytes+len(line) > maxForwardBytes {
		o.dropped++
		return
	}
	o.lines = append(o.lines, logs.Entry{Stream: ownStream, Time: time.Now().UnixNano(), Line: bytes.Clone(line)})
	o.bytes += len(line)
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// drainLines returns what was kept.
func (o *logForwarder) drainLines() []logs.Entry {
	o.mu.Lock()
	defer o.mu.Unlock()
	out := o.lines
	if o.dropped > 0 {
		text := fmt.Appendf(nil, "level=%s msg=%q lines=%d", "warn", "lines of this log came too fast to be passed on to write_to", o.dropped)
		out = append(out, logs.Entry{Stream: ownStream, Time: time.Now().UnixNano(), Line: text})
	}
	o.lines, o.bytes, o.dropped = nil, 0, 0
	return out
}

// Run passes lines on until ctx is done.
func (o *logForwarder) Run(ctx context.Context) {
	forwardCtx := context.WithValue(ctx, forwardingKey{}, true)
	for {
		select {
		case <-o.wake:
		case <-ctx.Done():
			return
		}
		if to := o.sink.Load(); to != nil {
			// A receiver that refuses them says so itself; they are not sent again.
			_ = (*to).Append(forwardCtx, o.drainLines())
		}
		select {
		case <-time.After(forwardInterval):
		case <-ctx.Done():
			return
		}
	}
}

// formatHandlers are a handler for each format of the log.
type formatHandlers struct{ logfmt, json slog.Handler }

// mapHandlers returns what f makes of both.
func (s formatHandlers) mapHandlers(f func(slog.Handler) slog.Handler) formatHandlers {
	return formatHandlers{f(s.logfmt), f(s.json)}
}

// A forwardingWriter writes a line into the log, and gives it to those whom write_to names.
type forwardingWriter struct{ out *logOutput }

// Write writes one line.
func (w forwardingWriter) Write(line []byte) (int, error) {
	w.out.forwarder.add(line)
	return w.out.Write(line)
}
