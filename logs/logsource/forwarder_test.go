package logsource

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/logs"
)

type rejectingSink struct{}

func (rejectingSink) Append(context.Context, []logs.Entry) error { return errors.New("disk full") }

func TestRetryUsesTheSinkOfAReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		start := time.Now()
		f := NewForwarder(Config{Log: slog.New(slog.NewTextHandler(&log, nil)), Sink: func() logs.Sink {
			if time.Since(start) < time.Minute {
				return rejectingSink{}
			}
			return logs.Fanout(nil)
		}})
		time.AfterFunc(30*time.Second, func() {
			if got := f.Problem(); got != "cannot forward lines: disk full" || f.Lines() != 0 {
				t.Errorf("during the outage the problem is %q, and %d lines are counted", got, f.Lines())
			}
		})
		if err := f.Forward(t.Context(), make([]logs.Entry, 3)); err != nil || time.Since(start) > time.Minute+maxBackoff {
			t.Errorf("Forward returned %v after %v", err, time.Since(start))
		}
		if f.Lines() != 3 || f.Problem() != "" || strings.Count(log.String(), "disk full") != 1 {
			t.Errorf("%d lines, the problem %q and the log %q", f.Lines(), f.Problem(), &log)
		}
	})
}

func TestRetriesEndWithTheContextOrTheChannel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := NewForwarder(Config{Sink: func() logs.Sink { return rejectingSink{} }})
		for _, byChannel := range []bool{false, true} {
			start := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			var stop <-chan struct{}
			if byChannel {
				ctx, stop = t.Context(), ctx.Done()
			}
			if err := f.ForwardUntil(ctx, stop, make([]logs.Entry, 1)); err == nil || time.Since(start) != time.Hour {
				t.Errorf("ForwardUntil returned %v after %v", err, time.Since(start))
			}
		}
	})
}
