package runner

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/collector/component"
)

// A slowPart ignores the context of its start, which fails after a minute.
type slowPart struct{ component.ShutdownFunc }

func (slowPart) Start(context.Context, component.Host) error {
	time.Sleep(time.Minute)
	return errors.New("timeout")
}

func TestCancelledRequestDoesNotWaitForAHangingStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &onDemand{part: slowPart{}}
		d.ctx, d.cancel = context.WithCancel(t.Context())
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		start := time.Now()
		_, err := d.ensureStarted(ctx)
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(start) != time.Second {
			t.Errorf("got %v after %s, want a timeout after 1s", err, time.Since(start))
		}
		time.Sleep(time.Minute) // a bubble must outlast its goroutines
	})
}
