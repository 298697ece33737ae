// Package logsource provides the forwarding loop of all log sources. It appends lines with retries,
// counts them, and shows them in live debugging. For sources that receive lines, it also assigns
// streams and arrival times.
//
//	source: read ─► Forwarder.Forward ─► logs.Sink
//	source: move the cursor ◄──┘ nil
//
// Invariant: a line is counted and shown once, after the sink has accepted it.
package logsource

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// The longest backoff is short, because sources such as syslog over UDP lose lines meanwhile.
const (
	minBackoff = 100 * time.Millisecond
	maxBackoff = 2 * time.Second
)

// Config configures a Forwarder. Only Sink is required.
type Config struct {
	Sink       func() logs.Sink   // is called for each attempt, so that a retry follows a reload
	Log        *slog.Logger       // gets each new error of the sink
	Live       *live.Feed         // shows accepted lines
	Flow       *live.Flow         // counts accepted lines for the graph
	Lines      prometheus.Counter // counts accepted lines
	Rejections prometheus.Counter // counts failed attempts

	// Branch is set in all entries. A source needs one if another source may use the same Origin.ID.
	Branch logs.Branch

	// PausesReaders is set if the source calls WaitForRoom before it buffers lines. Forward then does not wait.
	PausesReaders bool
}

// A Forwarder appends the lines of one source to its sink. It is safe for concurrent use.
type Forwarder struct {
	cfg     Config
	lines   atomic.Int64
	problem atomic.Pointer[string]
}

// NewForwarder returns a Forwarder for cfg.
func NewForwarder(cfg Config) *Forwarder { return &Forwarder{cfg: cfg} }

// Forward appends entries until the sink accepts them. It returns the last error if ctx is done first.
// Lines that can be read again first wait while f is paused.
func (f *Forwarder) Forward(ctx context.Context, entries []logs.Entry) error {
	return f.ForwardUntil(ctx, nil, entries)
}

// ForwardUntil is like Forward, but makes no further attempt after stop is closed.
func (f *Forwarder) ForwardUntil(ctx context.Context, stop <-chan struct{}, entries []logs.Entry) error {
	if len(entries) > 0 && entries[0].Origin != nil && !f.cfg.PausesReaders {
		if err := f.waitForRoomUntil(ctx, stop); err != nil {
			return err
		}
	}

	retry := backoff.Backoff{Min: minBackoff, Max: maxBackoff}
	for {
		err := f.TryForward(ctx, entries)
		if err == nil {
			return nil
		}

		select {
		case <-time.After(retry.Next()):
		case <-stop:
			return err
		case <-ctx.Done():
			return err
		}
	}
}

// TryForward makes one attempt. It is for sources whose sender or reader retries.
func (f *Forwarder) TryForward(ctx context.Context, entries []logs.Entry) error {
	if len(entries) == 0 {
		return nil
	}

	if f.cfg.Branch != 0 {
		for i := range entries {
			entries[i].Branch = f.cfg.Branch
		}
	}

	if err := f.cfg.Sink().Append(ctx, entries); err != nil {
		if ctx.Err() == nil {
			f.recordRejection(err)
			f.cfg.Flow.AddForwarded(accounting.Lines, len(entries), err)
		}
		return err
	}

	f.problem.Store(nil)
	f.lines.Add(int64(len(entries)))
	f.cfg.Flow.AddForwarded(accounting.Lines, len(entries), nil)
	if f.cfg.Lines != nil {
		f.cfg.Lines.Add(float64(len(entries)))
	}

	for i := 0; i < len(entries) && f.cfg.Live.Watched(); i++ {
		f.cfg.Live.Publish(func() string { return formatEntry(&entries[i]) })
		f.cfg.Live.PublishRequest(func() string { return formatWholeEntry(&entries[i]) })
	}
	return nil
}

func (f *Forwarder) recordRejection(err error) {
	if f.cfg.Rejections != nil {
		f.cfg.Rejections.Inc()
	}

	problem := "cannot forward lines: " + err.Error()
	last := f.problem.Swap(&problem)
	isNew := last == nil || *last != problem
	if isNew && f.cfg.Log != nil {
		f.cfg.Log.Warn("cannot forward lines; retrying", "err", err)
	}
}

func formatEntry(e *logs.Entry) string {
	return time.Unix(0, e.Time).UTC().Format(time.RFC3339Nano) + " " + e.Stream.Labels.String() + " " + string(e.Line)
}

// formatWholeEntry returns all that a replay needs: the current time and that of the entry in Unix
// ns, the labels, the structured metadata and the quoted line.
func formatWholeEntry(e *logs.Entry) string {
	return fmt.Sprintf("%d %d %s %s %q", time.Now().UnixNano(), e.Time, e.Stream.Labels.String(), e.Meta.String(), e.Line)
}

// Sync returns nil once the accepted lines survive a power cut.
func (f *Forwarder) Sync() error { return logs.Sync(f.cfg.Sink()) }

// Lines returns the number of accepted lines.
func (f *Forwarder) Lines() int64 { return f.lines.Load() }

// Problem describes the error of the last attempt. It is empty after a success.
func (f *Forwarder) Problem() string {
	if problem := f.problem.Load(); problem != nil {
		return *problem
	}
	return ""
}
