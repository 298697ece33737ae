package runner

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"time"

	"go.opentelemetry.io/collector/component"

	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/instrument"
)

// An Extension is a component that others refer to by its ID, such as an authenticator.
type Extension struct {
	ID    component.ID
	Needs otel.Needs // the sender metadata that exporters with this extension require

	Account account.Account // that exporters with this extension send their data for

	instance instance
	started  chan struct{}
}

// NewExtension creates an extension without starting it.
func NewExtension(f component.Factory, name string, log *slog.Logger, cfg component.Config) (*Extension, error) {
	t := instrument.NewNopTelemetry()
	t.Logger = instrument.NewZapLogger(log)

	e := &Extension{ID: component.NewIDWithName(f.Type(), name), started: make(chan struct{})}
	var err error
	e.instance, err = createInstance(f, instanceSettings{id: e.ID, telemetry: t, config: cfg})
	return e, err
}

// Run runs the extension until ctx is done.
func (e *Extension) Run(ctx context.Context) error {
	if err := e.instance.start(context.WithoutCancel(ctx), instanceHost{onStatus: func(error) {}}); err != nil {
		return err
	}
	close(e.started)

	<-ctx.Done()
	return e.instance.stop(context.WithoutCancel(ctx))
}

// waitUntilStarted waits until the extension can be used.
func (e *Extension) waitUntilStarted(ctx context.Context) error {
	timeout := time.NewTimer(otel.StartTimeout)
	defer timeout.Stop()

	select {
	case <-e.started:
		return nil
	case <-timeout.C:
		return fmt.Errorf("%s %w", e.ID.Name(), otel.ErrNotStarted)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// NeedsOf returns the combined Needs of extensions.
func NeedsOf(list []*Extension) (all otel.Needs) {
	all.Defaults = map[string]string{}
	for _, e := range list {
		maps.Copy(all.Defaults, e.Needs.Defaults)
		all.Headers = append(all.Headers, e.Needs.Headers...)
		all.Attributes = append(all.Attributes, e.Needs.Attributes...)
	}
	return all
}
