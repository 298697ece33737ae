package loki

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/filematch"
	"github.com/divvy-collector/divvy/logs/tail"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// SourceFile returns the component type loki.source.file. All its instances join tailers, which may be nil.
func SourceFile(tailers *tail.PositionGroup) component.Kind {
	build := func(env component.Env, a fileArguments) (component.Instance[fileArguments], error) {
		return newSourceFile(env, a, tailers)
	}

	kind := component.Of[fileArguments, component.None]("loki.source.file", build).
		As(accounting.RoleSource, component.OnlyReads, component.StoresPositions).Shows(live.Logs)
	kind.Lint = func(args any) []component.ArgumentError { return lintPatterns(args.(fileArguments)) }
	return kind
}

// lintPatterns reports a glob pattern that would be treated as a file name.
func lintPatterns(a fileArguments) []component.ArgumentError {
	for _, t := range a.Targets {
		if path := t.Target.Get("__path__"); !a.Match.Enabled && strings.Contains(path, "*") {
			text := path + " is read as the name of one file; for a pattern, add file_match { enabled = true }"
			return []component.ArgumentError{{Path: []string{"targets"}, Text: text}}
		}
	}
	return nil
}

// fileArguments are the arguments of loki.source.file.
type fileArguments struct {
	// Targets each have a file name in __path__, or a pattern if file_match is enabled.
	Targets   []args.Target `alloy:"targets,attr"`
	ForwardTo []Receiver    `alloy:"forward_to,attr"`

	Encoding      string            `alloy:"encoding,attr,optional"` // an IANA name; empty: UTF-8
	Decompression fileDecompression `alloy:"decompression,block,optional"`
	Watch         fileWatch         `alloy:"file_watch,block,optional"`
	Match         fileMatch         `alloy:"file_match,block,optional"`

	// TailFromEnd starts reading at the end of files that exist at the first start.
	TailFromEnd bool `alloy:"tail_from_end,attr,optional"`

	// LegacyPositions is the path of a Promtail or Alloy positions file. An Alloy positions file in
	// the component's own directory is always imported.
	LegacyPositions string `alloy:"legacy_positions_file,attr,optional"`
	OnPositionError string `alloy:"on_positions_file_error,attr,optional"`
}

// fileDecompression is the decompression block. Uncompressed files are read as they are.
type fileDecompression struct {
	Enabled      bool          `alloy:"enabled,attr"`
	InitialDelay time.Duration `alloy:"initial_delay,attr,optional"`
	Format       string        `alloy:"format,attr"`
}

// fileWatch is the file_watch block. It sets the poll interval for files without change
// notifications.
type fileWatch struct {
	MinPoll time.Duration `alloy:"min_poll_frequency,attr,optional"`
	MaxPoll time.Duration `alloy:"max_poll_frequency,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (w *fileWatch) SetToDefault() {
	*w = fileWatch{MinPoll: 250 * time.Millisecond, MaxPoll: 250 * time.Millisecond}
}

// fileMatch is the file_match block, which treats targets as glob patterns.
type fileMatch struct {
	Enabled         bool          `alloy:"enabled,attr,optional"`
	SyncPeriod      time.Duration `alloy:"sync_period,attr,optional"`
	IgnoreOlderThan time.Duration `alloy:"ignore_older_than,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (m *fileMatch) SetToDefault() { *m = fileMatch{SyncPeriod: 10 * time.Second} }

// SetToDefault sets the documented defaults.
func (a *fileArguments) SetToDefault() {
	*a = fileArguments{OnPositionError: tail.Restart}
	a.Watch.SetToDefault()
	a.Match.SetToDefault()
}

// Validate reports all invalid arguments.
func (a *fileArguments) Validate() error {
	errs := []error{a.buildSettings().Validate()}
	if a.Watch.MinPoll <= 0 || a.Watch.MaxPoll <= 0 {
		errs = append(errs, errors.New(`min_poll_frequency and max_poll_frequency must be greater than 0, for instance "250ms"`))
	}
	if a.Match.SyncPeriod <= 0 {
		errs = append(errs, errors.New(`sync_period must be greater than 0, for instance "10s"`))
	}
	if a.Match.Enabled {
		errs = append(errs, a.buildMatchConfig("", nil).Validate())
	}
	return errors.Join(errs...)
}

func (a *fileArguments) buildSettings() tail.Settings {
	s := tail.Settings{
		Encoding:    a.Encoding,
		FromEnd:     a.TailFromEnd,
		MinPoll:     a.Watch.MinPoll,
		MaxPoll:     max(a.Watch.MinPoll, a.Watch.MaxPoll),
		Legacy:      a.LegacyPositions,
		BadPosition: a.OnPositionError,
	}
	if a.Decompression.Enabled {
		s.Format = a.Decompression.Format
		s.Delay = a.Decompression.InitialDelay
	}
	return s
}

// buildMatchConfig returns the finder's configuration, which has no targets unless file_match is
// enabled.
func (a *fileArguments) buildMatchConfig(dir string, tailers *tail.PositionGroup) filematch.Config {
	c := filematch.Config{Every: a.Match.SyncPeriod, OlderThan: a.Match.IgnoreOlderThan, Dir: dir, HasUnread: tailers.HasUnread}
	if a.Match.Enabled {
		c.Targets = args.Targets(a.Targets)
	}
	return c
}

// A sourceFile implements loki.source.file.
type sourceFile struct {
	dir     string
	log     *slog.Logger
	flow    *live.Flow
	tailer  *tail.Tailer
	tailers *tail.PositionGroup
	finder  *filematch.Finder

	mu           sync.Mutex
	forwardTo    []logs.Sink
	matchEnabled bool // the finder sets the targets
	missingPath  filematch.Note
}

func newSourceFile(env component.Env, a fileArguments, tailers *tail.PositionGroup) (component.Instance[fileArguments], error) {
	tailer, err := tail.New(tail.Config{
		Dir:           env.Dir,
		Log:           env.Log,
		Registry:      env.Registry,
		Drain:         env.Drain,
		Live:          env.Live,
		Flow:          env.Flow,
		PositionGroup: tailers,
	}, a.buildSettings())
	if err != nil {
		return nil, err
	}

	c := &sourceFile{dir: env.Dir, log: env.Log, flow: env.Flow, tailer: tailer, tailers: tailers}
	c.finder = filematch.NewFinder(env.Log, a.buildMatchConfig(env.Dir, tailers), c.setMatchedFiles)
	c.applyArguments(a)
	return c, nil
}

// setMatchedFiles passes the finder's result to the tailer.
func (f *sourceFile) setMatchedFiles(list []telemetry.Target) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.matchEnabled {
		f.tailer.SetTargets(list)
	}
}

// Run reads files until ctx is done.
func (f *sourceFile) Run(ctx context.Context) error {
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	wg.Go(func() { f.finder.Run(ctx) })
	return f.tailer.Run(ctx)
}

// Update applies new arguments without interrupting files that remain targets.
func (f *sourceFile) Update(a fileArguments) error {
	if err := f.tailer.Update(a.buildSettings()); err != nil {
		return err
	}
	f.applyArguments(a)
	return nil
}

// applyArguments passes receivers and targets to the engine.
func (f *sourceFile) applyArguments(a fileArguments) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if sinks := Sinks(a.ForwardTo); f.forwardTo == nil || !slices.Equal(sinks, f.forwardTo) {
		f.forwardTo = append([]logs.Sink{}, sinks...)
		f.tailer.SetSink(logs.Fanout(f.forwardTo))
	}

	if f.missingPath.Set(args.Targets(a.Targets)) {
		f.log.Warn(f.missingPath.Text)
	}
	adapter.ReportIgnoredTargets(f.flow, f.missingPath.Text)

	f.matchEnabled = a.Match.Enabled
	f.finder.Update(a.buildMatchConfig(f.dir, f.tailers))
	if !f.matchEnabled {
		f.tailer.SetTargets(args.Targets(a.Targets))
	}
}

// Health lists the files that cannot be read, with the reasons.
func (f *sourceFile) Health() component.Health {
	if problem := f.tailer.Fault(); problem != "" {
		return component.Health{State: component.Unhealthy, Message: problem}
	}

	f.mu.Lock()
	missingPath := f.missingPath
	f.mu.Unlock()
	if missingPath.All {
		return component.Health{State: component.Unhealthy, Message: missingPath.Text}
	}

	const maxListed = 5 // files in the message
	problems, files := f.tailer.ListProblems()
	if len(problems) == 0 {
		text := fmt.Sprintf("logs: %d", files)
		if missingPath.Text != "" {
			text += "; " + missingPath.Text
		}
		return component.Health{State: component.Healthy, Message: text}
	}

	listed := strings.Join(problems[:min(maxListed, len(problems))], "; ")
	text := fmt.Sprintf("cannot read %d of %d files: %s", len(problems), files, listed)
	if len(problems) > maxListed {
		text += "; …"
	}
	return component.Health{State: component.Unhealthy, Message: text, Extent: condition.Extent{Local: len(problems)}}
}

// fileDebug is the debug information on the component's page.
type fileDebug struct {
	Targets []fileTarget `alloy:"targets_info,block,optional"`
}

type fileTarget struct {
	Path       string        `alloy:"path,attr"`
	Labels     string        `alloy:"labels,attr"`
	IsRunning  bool          `alloy:"is_running,attr"`
	ReadOffset int64         `alloy:"read_offset,attr"`
	Size       int64         `alloy:"size,attr"`
	Behind     int64         `alloy:"behind_bytes,attr"`
	BehindFor  time.Duration `alloy:"behind_for,attr"`
	LastError  string        `alloy:"last_error,attr,optional"`
}

// DebugInfo shows each file and its read lag.
func (f *sourceFile) DebugInfo() any {
	var d fileDebug
	for _, s := range f.tailer.Status() {
		d.Targets = append(d.Targets, fileTarget{
			Path:       telemetry.Text(s.Path),
			Labels:     s.Labels.String(),
			IsRunning:  s.Running,
			ReadOffset: s.Offset,
			Size:       s.Size,
			Behind:     s.Behind,
			BehindFor:  s.BehindFor.Round(time.Second),
			LastError:  s.Problem,
		})
	}
	return d
}
