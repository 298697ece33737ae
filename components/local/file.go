// Package local holds the adapters of local.file and local.file_match.
package local

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	textfile "github.com/divvy-collector/divvy/base/charset"
	"github.com/divvy-collector/divvy/base/filewatch"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// File returns the component type local.file.
func File() component.Kind {
	return component.Of[localFileArguments, adapter.ContentExport]("local.file", newLocalFile).
		As(accounting.RoleAuxiliary, component.OnlyReads, component.ExportsOnBuild)
}

// localFileArguments are the arguments of local.file.
type localFileArguments struct {
	Filename string `alloy:"filename,attr"`

	// Detector is fsnotify, which uses file system notifications, or poll. Both also check the file
	// every PollFrequency.
	Detector      string        `alloy:"detector,attr,optional"`
	PollFrequency time.Duration `alloy:"poll_frequency,attr,optional"`

	// IsSecret makes the content a secret, which is never shown and cannot be used as a string.
	IsSecret bool `alloy:"is_secret,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *localFileArguments) SetToDefault() {
	*a = localFileArguments{Detector: "fsnotify", PollFrequency: time.Minute}
}

// Validate returns all argument errors, joined.
func (a *localFileArguments) Validate() error {
	errs := []error{adapter.CheckPositive("poll_frequency", a.PollFrequency)}
	if a.Filename == "" {
		errs = append(errs, errors.New("filename must not be empty"))
	}
	if a.Detector != "fsnotify" && a.Detector != "poll" {
		errs = append(errs, fmt.Errorf("unknown detector %q: use fsnotify or poll", a.Detector))
	}
	return errors.Join(errs...)
}

// File is the file that is read: see pipeline.Check.
func (a localFileArguments) File() string { return a.Filename }

// A localFile exports a file's content whenever it changes. While the file cannot be read, the last
// content remains exported and the component is unhealthy.
type localFile struct {
	log      *slog.Logger
	accessed prometheus.Gauge
	args     *cell.Cell[localFileArguments]
	out      adapter.Outlet[adapter.ContentExport]
}

// newLocalFile reads the file, so that dependent components can be evaluated.
func newLocalFile(env component.Env, a localFileArguments) (component.Instance[localFileArguments], error) {
	f := &localFile{
		log: env.Log,
		accessed: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "local_file_timestamp_last_accessed_unix_seconds",
			Help: "The timestamp, in Unix seconds, that the file was last successfully accessed.",
		}),
		args: cell.New(a),
		out:  adapter.Outlet[adapter.ContentExport]{Export: env.Export},
	}
	if err := env.Registry.Register(f.accessed); err != nil {
		return nil, fmt.Errorf("register metrics: %w", err)
	}
	return f, f.Update(a)
}

// Update reads the file, and rejects the arguments if that fails.
func (f *localFile) Update(a localFileArguments) error {
	if err := f.exportContent(a); err != nil {
		return err
	}
	f.args.Set(a)
	return nil
}

// Run watches the file until ctx is done.
func (f *localFile) Run(ctx context.Context) error {
	supervise.RunLatest(ctx, f.args.Get, f.watchFile)
	return nil
}

func (f *localFile) watchFile(ctx context.Context, a localFileArguments) {
	conf := filewatch.Config{Path: a.Filename, Every: a.PollFrequency, Poll: a.Detector == "poll", Log: f.log}
	filewatch.Watch(ctx, conf, func() {
		if err := f.exportContent(a); err != nil && f.out.Fail(err) {
			f.log.Error(f.out.DescribeFailure("cannot read the file"), "path", a.Filename, "err", err)
		}
	})
}

// exportContent reads the file and exports its content.
func (f *localFile) exportContent(a localFileArguments) error {
	content, err := textfile.ReadFile(a.Filename)
	if err != nil {
		return fmt.Errorf("read file: %w", textfile.NameFile(a.Filename, err))
	}

	f.accessed.SetToCurrentTime()
	value := alloytypes.OptionalSecret{IsSecret: a.IsSecret, Value: string(content)}
	f.out.Publish(adapter.ContentExport{Content: value}, "read file")
	return nil
}

// Health reports the outcome of the last read.
func (f *localFile) Health() component.Health { return f.out.Health() }
