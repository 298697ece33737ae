package loki

import (
	"context"
	"log/slog"
	"time"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// The code in echo*.go writes lines to divvy's own log, for debugging a configuration.
//
// Each line is one message at level info, with Alloy's attributes: entry, entry_timestamp, labels
// and structured_metadata. Sending divvy's own log here creates a loop.
//
// Invariant: terminal control characters in a line are escaped in every log format.

// An echoSink is a logs.Sink that writes to a logger. It is safe for concurrent use.
type echoSink struct {
	log *slog.Logger
	id  string
}

// newEchoSink returns a sink for the component id that writes to log.
func newEchoSink(log *slog.Logger, id string) *echoSink { return &echoSink{log: log, id: id} }

// Append logs each entry. It never fails.
func (s *echoSink) Append(ctx context.Context, list []logs.Entry) error {
	if !s.log.Enabled(ctx, slog.LevelInfo) {
		return nil
	}

	for i := range list {
		e := &list[i]
		s.log.LogAttrs(ctx, slog.LevelInfo, "log entry",
			slog.String("receiver", s.id),
			slog.String("entry", live.Visible(string(e.Line))),
			slog.String("entry_timestamp", time.Unix(0, e.Time).UTC().Format(time.RFC3339Nano)),
			slog.String("labels", live.Visible(e.Stream.Labels.String())),
			slog.String("structured_metadata", live.Visible(e.Meta.String())))
	}
	return nil
}
