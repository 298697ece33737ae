package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/components/loki"
	"github.com/divvy-collector/divvy/telemetry/redact"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// LoggingArguments are the arguments of the logging block. A reload can change them.
type LoggingArguments struct {
	Level       string          `alloy:"level,attr,optional"`       // error, warn, info or debug
	Format      string          `alloy:"format,attr,optional"`      // logfmt or json
	Destination string          `alloy:"destination,attr,optional"` // stderr is the only one
	WriteTo     []loki.Receiver `alloy:"write_to,attr,optional"`    // also receive the log; see logForwarder
}

// SetToDefault sets the documented defaults.
func (a *LoggingArguments) SetToDefault() {
	*a = LoggingArguments{Level: "info", Format: "logfmt", Destination: "stderr"}
}

// Validate returns all errors in a, joined.
func (a *LoggingArguments) Validate() error {
	var errs []error
	if _, err := parseLevel(a.Level); err != nil {
		errs = append(errs, err)
	}
	if a.Format != "logfmt" && a.Format != "json" {
		errs = append(errs, fmt.Errorf("format %q is unknown; use logfmt or json", a.Format))
	}
	if a.Destination != "stderr" {
		errs = append(errs, fmt.Errorf("destination %q cannot work: divvy logs to stderr only", a.Destination))
	}
	return errors.Join(errs...)
}

// parseLevel parses the level argument of the logging block.
func parseLevel(name string) (slog.Level, error) {
	switch name {
	case "error":
		return slog.LevelError, nil
	case "warn":
		return slog.LevelWarn, nil
	case "info":
		return slog.LevelInfo, nil
	case "debug":
		return slog.LevelDebug, nil
	}
	return 0, fmt.Errorf("level %q is unknown; use error, warn, info or debug", name)
}

// maxPending bounds the records that wait for the first logging block.
const maxPending = 1000

// A logOutput is the destination of all loggers of one Collector. It buffers records until the
// logging block is applied, so that even the first line has the configured format: a JSON consumer
// cannot parse a logfmt line. It is safe for concurrent use.
//
//	loggers ─► logHandler ─┬─ buffering ─► pending
//	                       ├─ level, format ─► w, forwarder
//	                       └─ tee, every level ─► support bundle
type logOutput struct {
	level      slog.LevelVar
	json       atomic.Bool
	unbuffered atomic.Bool
	tee        atomic.Pointer[io.Writer] // receives records of all levels while a support bundle is created
	forwarder  *logForwarder             // receives the same lines as w
	secrets    *redact.Set               // are masked in every line
	limiter    logLimiter

	mu      sync.Mutex // guards w and pending
	w       io.Writer
	pending []func()
}

// newLogOutput returns an output that will write to w.
func newLogOutput(w io.Writer) *logOutput {
	return &logOutput{w: w, forwarder: newLogForwarder(), secrets: redact.NewSet()}
}

// Logger returns a root logger that writes to o.
func (o *logOutput) Logger() *slog.Logger {
	opts := &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: formatAttr}
	to := func(w io.Writer) formatHandlers {
		masked := maskingWriter{w, o.secrets}
		return formatHandlers{slog.NewTextHandler(masked, opts), slog.NewJSONHandler(masked, opts)}
	}

	return slog.New(&logHandler{
		out:        o,
		plain:      to(o),
		forwarding: to(forwardingWriter{o}),
		tee:        to(teeWriter{o}).logfmt,
	})
}

// A maskingWriter removes secrets from the lines of the log. Each call has one whole line.
type maskingWriter struct {
	next    io.Writer
	secrets *redact.Set
}

func (m maskingWriter) Write(line []byte) (int, error) {
	_, err := m.next.Write([]byte(status.HidePasswords(string(m.secrets.Mask(line)))))
	return len(line), err
}

// Apply applies args, which must be valid, and stops buffering.
func (o *logOutput) Apply(args LoggingArguments) error {
	level, err := parseLevel(args.Level)
	if err != nil {
		return err
	}

	o.level.Set(level)
	o.json.Store(args.Format == "json")
	o.forwarder.setSinks(loki.Sinks(args.WriteTo))
	o.stopBuffering()
	return nil
}

// stopBuffering writes the buffered records. Later records are written immediately.
func (o *logOutput) stopBuffering() {
	o.mu.Lock()
	pending := o.pending
	o.pending = nil
	o.unbuffered.Store(true)
	o.mu.Unlock()

	for _, write := range pending {
		write()
	}
}

// flushWarnings stops buffering after the first load has failed. It writes only the buffered
// warnings and errors.
func (o *logOutput) flushWarnings() {
	if !o.unbuffered.Load() {
		o.level.Set(slog.LevelWarn)
		o.stopBuffering()
	}
}

// bufferRecord defers write until stopBuffering. It returns false if buffering has already stopped.
func (o *logOutput) bufferRecord(write func()) bool {
	if o.unbuffered.Load() {
		return false
	}

	o.mu.Lock()
	defer o.mu.Unlock()

	if o.unbuffered.Load() {
		return false
	}
	if len(o.pending) < maxPending {
		o.pending = append(o.pending, write)
	}
	return true
}

// Write writes one line. The slog handlers of o call it.
func (o *logOutput) Write(line []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.w.Write(line)
}

// Tee sends a copy of every record to w until the returned function is called.
func (o *logOutput) Tee(w io.Writer) (stop func()) {
	o.tee.Store(&w)
	return func() { o.tee.Store(nil) }
}

// A teeWriter writes to the tee of its output, if there is one.
type teeWriter struct{ out *logOutput }

// Write writes one line.
func (t teeWriter) Write(line []byte) (int, error) {
	if w := t.out.tee.Load(); w != nil {
		return (*w).Write(line)
	}
	return len(line), nil
}

// A logHandler renders records in the current format of its output. It keeps its attributes for
// every format, so that a reload also affects existing loggers.
type logHandler struct {
	out        *logOutput
	plain      formatHandlers // write to out
	forwarding formatHandlers // write to out and out.forwarder
	tee        slog.Handler
}

// Enabled reports whether a record of this level would be written anywhere.
func (h *logHandler) Enabled(_ context.Context, level slog.Level) bool {
	return level >= h.out.level.Level() || !h.out.unbuffered.Load() || h.out.tee.Load() != nil
}

// Handle writes or buffers r.
func (h *logHandler) Handle(ctx context.Context, r slog.Record) error {
	if h.out.tee.Load() != nil {
		if err := h.tee.Handle(ctx, r); err != nil {
			return err
		}
	}

	buffered := h.out.bufferRecord(func() { _ = h.write(context.WithoutCancel(ctx), r) })
	if buffered {
		return nil
	}
	return h.write(ctx, r)
}

func (h *logHandler) write(ctx context.Context, r slog.Record) error {
	if r.Level < h.out.level.Level() || !h.out.limiter.admitRecord(&r) {
		return nil
	}

	to := h.plain
	if h.out.forwarder.shouldForward(ctx) {
		to = h.forwarding
	}
	if h.out.json.Load() {
		return to.json.Handle(ctx, r)
	}
	return to.logfmt.Handle(ctx, r)
}

// WithAttrs returns h with attrs on every record.
func (h *logHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return h.mapHandlers(func(h slog.Handler) slog.Handler { return h.WithAttrs(attrs) })
}

// WithGroup returns h with further attributes under name.
func (h *logHandler) WithGroup(name string) slog.Handler {
	return h.mapHandlers(func(h slog.Handler) slog.Handler { return h.WithGroup(name) })
}

// mapHandlers returns a copy of h with f applied to each of its handlers.
func (h *logHandler) mapHandlers(f func(slog.Handler) slog.Handler) *logHandler {
	return &logHandler{h.out, h.plain.mapHandlers(f), h.forwarding.mapHandlers(f), f(h.tee)}
}

// formatAttr writes the time as ts in UTC, the level in lower case, and durations as text.
func formatAttr(groups []string, a slog.Attr) slog.Attr {
	if len(groups) > 0 {
		return a
	}

	switch a.Key {
	case slog.TimeKey:
		return slog.String("ts", a.Value.Time().UTC().Format("2006-01-02T15:04:05.000Z07:00"))
	case slog.LevelKey:
		return slog.String(slog.LevelKey, strings.ToLower(a.Value.String()))
	}

	if d, ok := a.Value.Any().(time.Duration); ok {
		return slog.String(a.Key, d.String())
	}
	return a
}
