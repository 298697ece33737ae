package instrument

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/base/accounting"
)

// NewZapLogger returns a logger for the collector's components that writes to log.
func NewZapLogger(log *slog.Logger) *zap.Logger {
	return zap.New(slogCore{log.Handler(), rate.NewLimiter(rate.Every(10*time.Second), 5)})
}

// A slogCore writes zap entries to a slog.Handler.
type slogCore struct {
	handler slog.Handler
	limiter *rate.Limiter // of warnings and errors, which a sender can cause for each line
}

var levels = map[zapcore.Level]slog.Level{
	zapcore.DebugLevel: slog.LevelDebug,
	zapcore.InfoLevel:  slog.LevelInfo,
	zapcore.WarnLevel:  slog.LevelWarn,
}

// convertLevel returns the slog level for l. All levels above warning become errors.
func convertLevel(l zapcore.Level) slog.Level {
	if known, ok := levels[l]; ok {
		return known
	}
	return slog.LevelError
}

func (c slogCore) Enabled(l zapcore.Level) bool {
	return c.handler.Enabled(context.Background(), convertLevel(l))
}

// With returns a core that adds fields to each entry.
func (c slogCore) With(fields []zapcore.Field) zapcore.Core {
	return slogCore{c.handler.WithAttrs(convertFields(fields)), c.limiter}
}

// exportFailedPrefix starts the message that exporters log for each failed request. It is
// suppressed, because a Store logs the failure once and keeps the data.
const exportFailedPrefix = "Exporting failed."

// Check adds the core to an entry that is enabled, not suppressed and within the rate limit.
func (c slogCore) Check(e zapcore.Entry, to *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	isSuppressed := strings.HasPrefix(e.Message, exportFailedPrefix) && e.Message != ExportRetried
	if !c.Enabled(e.Level) || isSuppressed {
		return to
	}
	if e.Level >= zapcore.WarnLevel && !c.limiter.Allow() {
		return to
	}
	return to.AddCore(e, c)
}

func (c slogCore) Write(e zapcore.Entry, fields []zapcore.Field) error {
	r := slog.NewRecord(e.Time, convertLevel(e.Level), e.Message, 0)
	r.AddAttrs(convertFields(fields)...)
	return c.handler.Handle(context.Background(), r)
}

// Sync is a no-op.
func (slogCore) Sync() error { return nil }

// convertFields converts fields to slog attributes, sorted by key.
func convertFields(fields []zapcore.Field) []slog.Attr {
	m := zapcore.NewMapObjectEncoder()
	for _, f := range fields {
		f.AddTo(m)
	}

	var out []slog.Attr
	for name, value := range m.Fields {
		out = append(out, slog.Any(name, value))
	}
	slices.SortFunc(out, func(a, b slog.Attr) int { return strings.Compare(a.Key, b.Key) })
	return out
}

// A statementCounter counts the errors of OTTL with error_mode "ignore", which the library only logs.
type statementCounter struct{ ledger *accounting.Ledger }

func (statementCounter) Enabled(l zapcore.Level) bool        { return l == zapcore.WarnLevel }
func (c statementCounter) With([]zapcore.Field) zapcore.Core { return c }
func (statementCounter) Sync() error                         { return nil }

func (c statementCounter) Check(e zapcore.Entry, to *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if e.Message == "failed to execute statement" || e.Message == "failed to eval condition" {
		return to.AddCore(e, c)
	}
	return to
}

func (c statementCounter) Write(_ zapcore.Entry, fields []zapcore.Field) error {
	e := accounting.Entry{Unit: accounting.Items, Errors: 1}
	for _, f := range fields {
		switch f.Key {
		case "statement", "condition":
			e.Step = f.Key + " " + f.String
		case "error":
			e.Failure.Error = fmt.Sprint(f.Interface)
		}
	}

	c.ledger.Add(e)
	return nil
}
