package receivers

import (
	"context"
	"sync"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/entry"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/stanza/operator/input/file"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/extension/xextension/storage"
	"go.uber.org/zap"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/otel/instrument"
)

// offsetsKey is the key under which the library stores the offsets of all files.
const offsetsKey = "knownFiles"

// A fileInputConfig is the operator.Builder of a fileInput.
type fileInputConfig struct {
	file.Config
	storage *operatorStorage
}

// Build implements operator.Builder.
func (c *fileInputConfig) Build(set component.TelemetrySettings) (operator.Operator, error) {
	if _, err := c.Config.Build(set); err != nil { // some settings conflict with start_at
		return nil, err
	}

	fromBeginning := c.Config
	fromBeginning.StartAt = "beginning"
	rotated := newRotatedFiles(&fromBeginning.Config, c.storage)
	library, err := fromBeginning.Build(set)
	if err != nil {
		return nil, err
	}
	return &fileInput{Operator: library, cfg: c, settings: set, rotated: rotated}, nil
}

// A fileInput is the library's input with an operatorStorage, and a fileOutput in front of its output.
//
// The library applies start_at to the first poll of each start that knows no file. A fileInput instead
// stores the ends of the files at its very first start, and reads all unknown files from the beginning.
type fileInput struct {
	operator.Operator
	cfg      *fileInputConfig
	settings component.TelemetrySettings
	rotated  *rotatedFiles
	output   fileOutput
}

// SetOutputs implements operator.Operator. The input has one output, which is the next operator.
func (in *fileInput) SetOutputs(all []operator.Operator) error {
	if err := in.Operator.SetOutputs(all); err != nil {
		return err
	}

	in.output.Operator = in.Outputs()[0]
	in.output.rotated = in.rotated
	return in.Operator.SetOutputs([]operator.Operator{&in.output})
}

// Start implements operator.Operator.
func (in *fileInput) Start(mirror operator.Persister) error {
	ctx := context.Background()
	s := in.cfg.storage
	s.mirror = mirror

	offsets, err := s.Get(ctx, offsetsKey)
	if err != nil {
		return err
	}

	if err := in.rotated.start(offsets); err != nil {
		in.Logger().Error(instrument.SaveFailed, zap.Error(err))
	}

	_, isLost := s.positions.findLoss()
	if offsets == nil && !isLost && in.cfg.StartAt == "end" {
		if offsets, err = in.findEnds(); err != nil {
			return err
		}
		if err := s.Set(ctx, offsetsKey, offsets); err != nil {
			in.Logger().Error(instrument.SaveFailed, zap.Error(err))
		}
	}

	if err = in.Operator.Start(in.rotated); err != nil {
		// The library cannot decode the offsets of the mirror, which has no checksums.
		in.Logger().Warn("the offsets in storage are damaged, and are replaced", zap.Error(err))
		_ = s.Set(ctx, offsetsKey, s.positions.get(offsetsKey)) // each poll reports a failing disk
		return in.Operator.Start(in.rotated)
	}
	return nil
}

// findEnds returns the offsets of the ends of the matching files, in the library's format.
func (in *fileInput) findEnds() ([]byte, error) {
	cfg := in.cfg.Config.Config
	cfg.PollInterval = time.Millisecond
	cfg.MaxBatches = 0
	cfg.PollsToArchive = 0

	discard := func(context.Context, [][]byte, map[string]any, int64, []int64) error { return nil }
	files, err := cfg.Build(in.settings, discard)
	if err != nil {
		return nil, err
	}

	first := firstCheckpoint{storage.NewNopClient(), make(chan []byte, 1)}
	if err := files.Start(first); err != nil {
		return nil, err
	}
	offsets := <-first.offsets
	return offsets, files.Stop()
}

// A firstCheckpoint is an empty operator.Persister that receives the offsets after a poll.
type firstCheckpoint struct {
	operator.Persister
	offsets chan []byte
}

// Batch implements operator.Persister.
func (c firstCheckpoint) Batch(_ context.Context, ops ...*storage.Operation) error {
	select {
	case c.offsets <- ops[0].Value:
	default:
	}
	return nil
}

// Stop implements operator.Operator.
func (in *fileInput) Stop() error {
	in.output.close()
	in.rotated.stop()
	return in.Operator.Stop()
}

// A fileOutput lets the batches in progress finish before the input stops. The library reads a batch
// again if it is stopped during that batch, even if the batch has been accepted.
type fileOutput struct {
	operator.Operator
	rotated *rotatedFiles

	mu       sync.Mutex
	batches  int           // in progress
	lastEnd  time.Time     // of a batch
	finished chan struct{} // nil until close; signalled when the last batch ends
}

// settleTime lets a reader advance its offset after its batch has returned. The library has no signal for that.
const settleTime = 100 * time.Millisecond

// ProcessBatch implements operator.Operator. ctx is done when the input stops.
func (o *fileOutput) ProcessBatch(ctx context.Context, entries []*entry.Entry) error {
	if !o.tryAddBatch() {
		<-ctx.Done()
		return nil // the next input reads the entries again
	}

	defer o.endBatch()

	for _, e := range entries {
		o.rotated.restoreName(e)
	}
	return o.Operator.ProcessBatch(ctx, entries)
}

func (o *fileOutput) tryAddBatch() bool {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.finished != nil {
		return false
	}
	o.batches++
	return true
}

func (o *fileOutput) endBatch() {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.batches--
	o.lastEnd = time.Now()
	if o.batches == 0 {
		syncs.Notify(o.finished)
	}
}

// close blocks new batches, and waits up to lastAttemptsTimeout for those in progress.
func (o *fileOutput) close() {
	finished := make(chan struct{}, 1)
	o.mu.Lock()
	o.finished = finished
	isBusy := o.batches > 0
	lastEnd := o.lastEnd
	o.mu.Unlock()

	if isBusy {
		select {
		case <-finished:
			lastEnd = time.Now()
		case <-time.After(lastAttemptsTimeout):
		}
	}
	time.Sleep(settleTime - min(time.Since(lastEnd), settleTime))
}
