package receivers

import (
	"context"
	"errors"
	"regexp"
	"sync"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator/input/journald"
	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/journaldreceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/receiver"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/otel/instrument"
)

// Journald returns the factory of the Collector's receiver for journalctl. That receiver forwards each
// entry alone, and saves its cursor even after an error; this one saves the cursor of an accepted
// batch. It needs the feature gate stanza.synchronousLogEmitter.
func Journald(p *Positions) receiver.Factory {
	library := journaldreceiver.NewFactory()
	create := func(
		ctx context.Context, set receiver.Settings, cfg component.Config, next consumer.Logs,
	) (receiver.Logs, error) {
		c := cfg.(*journaldreceiver.JournaldConfig)
		cursor := &journalCursor{operatorStorage: newOperatorStorage(p, set.ID, c.BaseConfig.StorageID)}
		pipeline := readerPipeline{Factory: library, base: c.BaseConfig, input: &journalInputConfig{c.InputConfig, cursor}}

		r, set := newReader(set, p, next, "Received from journalctl stderr", "Failed to init and start journalctl")
		err := r.createOperators(ctx, set, pipeline, func(ctx context.Context, d plog.Logs) error {
			return cursor.recordResult(r.forward(ctx, d))
		})
		return r, err
	}

	return receiver.NewFactory(library.Type(), library.CreateDefaultConfig,
		receiver.WithLogs(create, library.LogsStability()))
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

	fromBeginning := c.Config
	fromBeginning.StartAt = "beginning"
	whole, err := fromBeginning.Build(set)
	return &journalInput{library, whole, c.StartAt == "end", &journalBatcher{cursor: c.cursor}}, err
}

// A journalInput is the library's input with a journalCursor in front of its storage, and a journalBatcher in
// front of its output.
type journalInput struct {
	operator.Operator
	whole       operator.Operator // the same input, which starts at the beginning
	startsAtEnd bool
	batcher     *journalBatcher
}

// SetOutputs implements operator.Operator. The input has one output, which is the next operator.
func (in *journalInput) SetOutputs(all []operator.Operator) error {
	if err := in.Operator.SetOutputs(all); err != nil {
		return err
	}

	in.batcher.Operator = in.Outputs()[0]
	in.whole.SetOutputIDs(in.GetOutputIDs())
	outputs := []operator.Operator{in.batcher}
	return errors.Join(in.Operator.SetOutputs(outputs), in.whole.SetOutputs(outputs))
}

// The keys of the positions.
const (
	cursorKey = "lastReadCursor" // the library's
	startKey  = "firstStart"     // the time of the very first start, if that was at the end
)

var cursorPattern = regexp.MustCompile(`^([a-z]=[0-9a-f]+;?)+$`)

// Start implements operator.Operator.
func (in *journalInput) Start(mirror operator.Persister) error {
	ctx := context.Background()
	s := in.batcher.cursor.operatorStorage
	s.mirror = mirror

	cursor, err := s.Get(ctx, cursorKey)
	if err != nil {
		return err
	}

	// The mirror has no checksums, and may have the only copy.
	if own := s.positions.get(cursorKey); own != nil && !cursorPattern.Match(cursor) {
		cursor = own
	}
	if cursor != nil {
		_ = s.Set(ctx, cursorKey, cursor) // the next batch reports a failing disk

		// With --lines=0, journalctl 252 does not print the entries that follow the cursor already.
		in.Operator = in.whole
	}

	// Until an entry has been read there is no cursor, so the time of the first start replaces it.
	if cursor == nil && in.startsAtEnd {
		since, isRestart := in.findFirstStart(ctx, s)
		if isRestart {
			in.Operator = in.whole
			in.batcher.since = since
		}
	}
	return in.Operator.Start(journalStorage{in.batcher.cursor, in.batcher})
}

// findFirstStart returns the time from which entries are wanted, and stores it unless it is known.
func (in *journalInput) findFirstStart(ctx context.Context, s *operatorStorage) (since time.Time, isRestart bool) {
	text, _ := s.Get(ctx, startKey) // the storage has just been read
	if since.UnmarshalText(text) == nil {
		return since, true
	}

	since, isRestart = s.positions.findLoss()
	if !isRestart {
		since = time.Now()
	}
	if err := s.Set(ctx, startKey, since.AppendFormat(nil, time.RFC3339Nano)); err != nil {
		in.Logger().Error(instrument.SaveFailed, zap.Error(err))
	}
	return since, isRestart
}

// Stop waits until the current batch has been forwarded, because the storage is closed next.
func (in *journalInput) Stop() error {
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
	*operatorStorage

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
	return c.operatorStorage.Get(ctx, key)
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

// recordResult records the result of a request for save, and returns it.
func (c *journalCursor) recordResult(err error) error {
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
	return c.operatorStorage.Set(context.Background(), key, cursor)
}
