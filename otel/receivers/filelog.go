package receivers

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/filelogreceiver"
	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/receiver"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/logs/filematch"
	"github.com/divvy-collector/divvy/telemetry"
)

// FileLog returns the factory of the Collector's receiver for files. Its receivers also report the
// paths that they cannot read. The library logs such a file only once, and a directory only at debug level.
func FileLog(p *Positions) receiver.Factory {
	library := filelogreceiver.NewFactory()
	create := func(
		ctx context.Context, set receiver.Settings, cfg component.Config, next consumer.Logs,
	) (receiver.Logs, error) {
		c := cfg.(*filelogreceiver.FileLogConfig)
		input := c.InputConfig
		pipeline := readerPipeline{
			Factory: library,
			base:    c.BaseConfig,
			input:   &fileInputConfig{input, newOperatorStorage(p, set.ID, c.StorageID)},
			scope:   filelogreceiver.ReceiverType{}.ScopeName(),
		}

		r, set := newReader(set, p, next)
		if err := r.createOperators(ctx, set, pipeline, r.forward); err != nil {
			return nil, err
		}

		files := convertPatterns(input.Include, input.Exclude)
		files.OlderThan = input.ExcludeOlderThan
		return &fileReceiver{Logs: r, files: files}, nil
	}

	return receiver.NewFactory(library.Type(), library.CreateDefaultConfig,
		receiver.WithLogs(create, library.LogsStability()))
}

// convertPatterns returns a search for the files that the library selects.
func convertPatterns(include, exclude []string) (c filematch.Config) {
	// The search compares absolute paths, and the library compares them as they are written.
	alternatives := slices.Clone(exclude)
	for _, pattern := range exclude {
		if abs, err := filepath.Abs(pattern); err == nil && abs != pattern {
			alternatives = append(alternatives, abs)
		}
	}

	excluded := "{" + strings.Join(alternatives, ",") + "}"
	for _, pattern := range include {
		c.Targets = append(c.Targets, labels.FromStrings(filematch.Path, pattern, filematch.Exclude, excluded))
	}
	return c
}

// A fileReceiver checks the paths of the library's receiver while that runs.
type fileReceiver struct {
	receiver.Logs
	files filematch.Config

	checking supervise.Group
	cancel   context.CancelFunc // nil before Start
}

// Start implements component.Component.
func (r *fileReceiver) Start(ctx context.Context, host component.Host) error {
	if err := r.Logs.Start(ctx, host); err != nil {
		return err
	}

	ctx, r.cancel = context.WithCancel(ctx)
	r.checking.Attach(ctx)
	r.checking.Go(func() { accounting.PollFaults(ctx, condition.InputUnreadable, r.listUnreadable, nil) })
	return nil
}

// Shutdown implements component.Component.
func (r *fileReceiver) Shutdown(ctx context.Context) error {
	if r.cancel != nil {
		r.cancel()
		r.checking.Wait()
	}
	return r.Logs.Shutdown(ctx)
}

// listUnreadable returns the errors by path.
func (r *fileReceiver) listUnreadable() map[string]string {
	found := filematch.Expand(r.files, time.Now())
	reasons := map[string]string{}
	maps.Copy(reasons, found.Unreadable)

	for _, t := range found.Targets {
		path := t.Get(filematch.Path)
		f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a named pipe would block
		if err == nil {
			_ = f.Close() // it was not written
		} else if !errors.Is(err, os.ErrNotExist) {
			reasons[telemetry.Text(path)] = errors.Unwrap(err).Error()
		} else if broken := filematch.FindBrokenLink(path); broken != nil {
			reasons[telemetry.Text(path)] = broken.Err.Error()
		}
	}
	return reasons
}
