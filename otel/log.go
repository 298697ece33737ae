package otel

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"golang.org/x/time/rate"

	"github.com/divvy-collector/divvy/internal/accounting"
)

// zapLogger returns a logger of the library that writes to log.
func zapLogger(log *slog.Logger) *zap.Logger {
	return zap.New(core{log.Handler(), rate.NewLimiter(1, 100)})
}

// A core writes what the library logs with zap to a handler of slog.
type core struct {
	to       slog.Handler
	problems *rate.Limiter // of warnings and errors, which a sender can cause for each line
}

var levels = map[zapcore.Level]slog.Level{
	zapcore.DebugLevel: slog.LevelDebug, zapcore.InfoLevel: slog.LevelInfo, zapcore.WarnLevel: slog.LevelWarn,
}

// level returns what l is for slog; all that is worse than a warning is an error.
func level(l zapcore.Level) slog.Level {
	if known, ok := levels[l]; ok {
		return known
	}
	return slog.LevelError
}

func (c core) Enabled(l zapcore.Level) bool { return c.to.Enabled(context.Background(), level(l)) }

// With returns a core that adds fields to each entry.
func (c core) With(fields []zapcore.Field) zapcore.Core {
	return core{c.to.WithAttrs(attrs(fields)), c.problems}
}

// retold begins what exporters log at each failed request. A Store says that once, and
// that nothing is lost.
const retold = "Exporting failed."

// Check adds the core to an entry that it wants.
func (c core) Check(e zapcore.Entry, to *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(e.Level) && !strings.HasPrefix(e.Message, retold) && (e.Level < zapcore.WarnLevel || c.problems.Allow()) {
		return to.AddCore(e, c)
	}
	return to
}

func (c core) Write(e zapcore.Entry, fields []zapcore.Field) error {
	r := slog.NewRecord(e.Time, level(e.Level), e.Message, 0)
	r.AddAttrs(attrs(fields)...)
	return c.to.Handle(context.Background(), r)
}

// Sync has nothing to do.
func (core) Sync() error { return nil }

// attrs returns fields as slog has them.
func attrs(fields []zapcore.Field) []slog.Attr {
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
	e := accounting.Entry{Unit: accounting.Items, Counts: accounting.Counts{Errors: 1}}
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
