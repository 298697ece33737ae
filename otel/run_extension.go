package otel

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"go.opentelemetry.io/collector/component"

	"github.com/divvy-collector/divvy/otel/connect"
	"github.com/divvy-collector/divvy/otel/instrument"
	"github.com/divvy-collector/divvy/otel/runner"
)

// An Extension is a component that others refer to by its ID, such as an authenticator.
type Extension struct {
	ID    component.ID
	Needs Needs // the sender metadata that exporters with this extension require

	instance runner.Instance
	started  chan struct{}
}

// NewExtension creates an extension without starting it.
func NewExtension(f component.Factory, name string, log *slog.Logger, cfg component.Config) (*Extension, error) {
	t := instrument.NewNopTelemetry()
	t.Logger = instrument.NewZapLogger(log)

	e := &Extension{ID: component.NewIDWithName(f.Type(), name), started: make(chan struct{})}
	var err error
	e.instance, err = runner.Create(convertFactory(f), runner.Settings{ID: e.ID, Telemetry: t, Config: cfg})
	return e, err
}

// Run runs the extension until ctx is done.
func (e *Extension) Run(ctx context.Context) error {
	if err := e.instance.Start(context.WithoutCancel(ctx), runner.Host{OnStatus: func(error) {}}); err != nil {
		return err
	}
	close(e.started)

	<-ctx.Done()
	return e.instance.Stop(context.WithoutCancel(ctx))
}

// waitUntilStarted waits until the extension can be used.
func (e *Extension) waitUntilStarted(ctx context.Context) error {
	timeout := time.NewTimer(connect.StartTimeout)
	defer timeout.Stop()

	select {
	case <-e.started:
		return nil
	case <-timeout.C:
		return fmt.Errorf("%s %w", e.ID.Name(), connect.ErrNotStarted)
	case <-ctx.Done():
		return ctx.Err()
	}
}
