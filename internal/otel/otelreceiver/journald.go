package otelreceiver

import (
	"context"
	"fmt"
	"sync"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/adapter"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator/input/journald"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/journaldreceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/receiver"
)

// Journald returns the factory of the Collector's receiver for journalctl. That receiver saves the
// cursor of an entry before it forwards the entry; this one saves it afterwards. It needs the
// feature gate stanza.synchronousLogEmitter.
func Journald() receiver.Factory {
	library := journaldreceiver.NewFactory()
	create := func(
		ctx context.Context, set receiver.Settings, cfg component.Config, next consumer.Logs,
	) (receiver.Logs, error) {
		m, set := newMonitor(set, "Received from journalctl stderr", "Failed to init and start journalctl")
		cursor := &journalCursor{}
		forward, err := consumer.NewLogs(func(ctx context.Context, d plog.Logs) error {
			m.reportData()
			return cursor.forwardAndSave(ctx, d, next)
		})
		if err != nil {
			return nil, err
		}

		pipeline := journalPipeline{library, cfg.(*journaldreceiver.JournaldConfig), cursor}
		m.Component, err = adapter.NewFactory(pipeline, library.LogsStability()).CreateLogs(ctx, set, cfg, forward)
		return m, err
	}

	return receiver.NewFactory(library.Type(), library.CreateDefaultConfig,
		receiver.WithLogs(create, library.LogsStability()))
}

// A journalPipeline is an adapter.LogReceiverType whose input is a journalInput.
type journalPipeline struct {
	component.Factory
	cfg    *journaldreceiver.JournaldConfig
	cursor *journalCursor
}

func (p journalPipeline) BaseConfig(component.Config) adapter.BaseConfig { return p.cfg.BaseConfig }
func (p journalPipeline) InputConfig(component.Config) operator.Config {
	return operator.NewConfig(&journalInputConfig{p.cfg.InputConfig, p.cursor})
}

// A journalInputConfig is the operator.Builder of a journalInput.
type journalInputConfig struct {
	journald.Config
	cursor *journalCursor
}

// Build implements operator.Builder.
func (c *journalInputConfig) Build(set component.TelemetrySettings) (operator.Operator, error) {
	library, err := c.Config.Build(set)
	if err != nil {
		return nil, err
	}
	return journalInput{library, c.cursor}, nil
}

// A journalInput is the library's input with a journalCursor in front of its storage.
type journalInput struct {
	operator.Operator
	cursor *journalCursor
}

// Start implements operator.Operator.
func (in journalInput) Start(storage operator.Persister) error {
	in.cursor.Persister = storage
	return in.Operator.Start(in.cursor)
}

// Stop waits until the current entry has been forwarded, because the storage is closed next.
func (in journalInput) Stop() error {
	err := in.Operator.Stop()

	in.cursor.forwarding.Lock()
	defer in.cursor.forwarding.Unlock()
	return err
}

// A journalCursor is an operator.Persister that delays a write until an entry has been forwarded.
// The input calls Set and then passes the entry through the pipeline, on one goroutine.
type journalCursor struct {
	operator.Persister
	forwarding sync.Mutex // held while an entry is forwarded and its cursor is saved

	mu     sync.Mutex
	key    string
	latest []byte // the cursor of the entry that was read last
}

// Get returns the cursor after which a new journalctl starts.
func (c *journalCursor) Get(ctx context.Context, key string) ([]byte, error) {
	if _, latest := c.getLatest(); latest != nil {
		return latest, nil
	}
	return c.Persister.Get(ctx, key)
}

// Set records a cursor in memory. It ignores the entries that a stopped input still reads.
func (c *journalCursor) Set(ctx context.Context, key string, cursor []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if ctx.Err() == nil {
		c.key, c.latest = key, cursor
	}
	return nil
}

func (c *journalCursor) getLatest() (key string, cursor []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.key, c.latest
}

// forwardAndSave passes d to next, and saves the latest cursor if next accepts it.
func (c *journalCursor) forwardAndSave(ctx context.Context, d plog.Logs, next consumer.Logs) error {
	c.forwarding.Lock()
	defer c.forwarding.Unlock()

	if ctx.Err() != nil {
		return nil // the input has stopped; the next one reads this entry again
	}

	key, cursor := c.getLatest()
	if err := next.ConsumeLogs(ctx, d); err != nil {
		return err
	}

	if err := c.Persister.Set(context.WithoutCancel(ctx), key, cursor); err != nil {
		return consumererror.NewPermanent(fmt.Errorf("save cursor: %w", err)) // a retry would repeat the entry
	}
	return nil
}
