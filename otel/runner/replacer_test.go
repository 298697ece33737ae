package runner

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/processor"
	"go.opentelemetry.io/collector/receiver"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/otel"
)

type fakeComponent struct {
	component.StartFunc
	component.ShutdownFunc
}

func TestReplacerOrdersStartsAndStops(t *testing.T) {
	// Each start returns the next of results.
	f := func(factory component.Factory, want string, results ...error) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			var events []string
			starts := 0
			start := func() (instance, error) {
				starts++
				n := starts
				events = append(events, fmt.Sprint("start", n))
				stop := func(context.Context) error { events = append(events, fmt.Sprint("stop", n)); return nil }
				return instance{parts: []component.Component{fakeComponent{ShutdownFunc: stop}}}, results[n-1]
			}
			r := newReplacer(t.Context(), factory, &listener.Sockets{}, slog.New(slog.DiscardHandler))
			for starts < len(results) {
				if next, err := r.startNext(start); err == nil {
					r.commit(next)
				}
				synctest.Wait()
			}
			r.close()
			if got := strings.Join(events, " "); got != want {
				t.Errorf("%T, %v: got %q; want %q", factory, results, got, want)
			}
		})
	}
	typ := component.MustNewType("test")
	processors, receivers := processor.NewFactory(typ, nil), receiver.NewFactory(typ, nil)
	f(processors, "start1 start2 stop1 stop2", nil, nil)
	f(processors, "start1 start2 start3 stop1 stop3", nil, errors.New("invalid"), nil)
	f(receivers, "start1 stop1 start2 stop2", nil, nil)
	f(otel.OverlappingFactory{Factory: receivers}, "start1 start2 stop1 stop2", nil, nil)
	f(otel.OverlappingFactory{Factory: receivers}, "start1 start2 stop1 start3 stop3", nil, listener.ErrOwnPort, nil)
}
