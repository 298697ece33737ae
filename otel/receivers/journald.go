package receivers

import (
	"context"
	"sync"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/adapter"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator/input/journald"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/journaldreceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/receiver"
)

// Journald returns the factory of the Collector's receiver for journalctl. That receiver forwards each
// entry alone, and saves its cursor even after an error; this one saves the cursor of an accepted
// batch. It needs the feature gate stanza.synchronousLogEmitter.
func Journald() receiver.Factory {
	library := journaldreceiver.NewFactory()
	create := func(
		ctx context.Context, set receiver.Settings, cfg component.Config, next consumer.Logs,
	) (receiver.Logs, error) {
		m, set := newMonitor(set, "Received from journalctl stderr", "Failed to init and start journalctl")
		cursor := &journalCursor{}
		forward, err := consumer.NewLogs(func(ctx context.Context, d plog.Logs) error {
			m.reportData()
			return cursor.forward(ctx, d, next)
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
	return journalInput{library, &journalBatcher{cursor: c.cursor}}, nil
}

// A journalInput is the library's input with a journalCursor in front of its storage, and a journalBatcher in
// front of its output.
type journalInput struct {
	operator.Operator
	batcher *journalBatcher
}

// SetOutputs implements operator.Operator. The input has one output, which is the next operator.
func (in journalInput) SetOutputs(all []operator.Operator) error {
	if err := in.Operator.SetOutputs(all); err != nil {
		return err
	}

	in.batcher.Operator = in.Outputs()[0]
	return in.Operator.SetOutputs([]operator.Operator{in.batcher})
}

// Start implements operator.Operator.
func (in journalInput) Start(storage operator.Persister) error {
	in.batcher.cursor.Persister = storage
	return in.Operator.Start(journalStorage{in.batcher.cursor, in.batcher})
}

// Stop waits until the current batch has been forwarded, because the storage is closed next.
func (in journalInput) Stop() error {
	defer in.batcher.close()
	return in.Operator.Stop()
}

// A journalStorage is the operator.Persister of the library's input. The input passes an entry to its
// output and then calls Set, on one goroutine.
type journalStorage struct {
	*journalCursor
	batcher *journalBatcher
}

// Set adds the entry that was read last to the batch.
func (s journalStorage) Set(ctx context.Context, key string, cursor []byte) error {
	s.batcher.addPending(ctx, key, cursor)
	return nil
}

// A journalCursor delays the write of a cursor until the entries have been forwarded.
type journalCursor struct {
	operator.Persister

	mu          sync.Mutex
	key         string
	latest      []byte // the cursor of the entry that was read last
	hasAccepted bool   // the next component has accepted the last request, and no cursor was saved since
}

// Get returns the cursor after which a new journalctl starts.
func (c *journalCursor) Get(ctx context.Context, key string) ([]byte, error) {
	if latest := c.getLatest(); latest != nil {
		return latest, nil
	}
	return c.Persister.Get(ctx, key)
}

func (c *journalCursor) setLatest(key string, cursor []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.key, c.latest = key, cursor
}

func (c *journalCursor) getLatest() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.latest
}

// forward passes d to next, and records the result for save.
func (c *journalCursor) forward(ctx context.Context, d plog.Logs, next consumer.Logs) error {
	err := next.ConsumeLogs(ctx, d)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.hasAccepted = err == nil
	return err
}

// save stores the cursor of a batch that has passed the operators, if its last request was accepted.
func (c *journalCursor) save(cursor []byte) error {
	c.mu.Lock()
	key, hasAccepted := c.key, c.hasAccepted
	c.hasAccepted = false
	c.mu.Unlock()

	if !hasAccepted {
		return nil
	}
	return c.Persister.Set(context.Background(), key, cursor)
}
