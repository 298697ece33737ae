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

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/match"
	"github.com/divvy-collector/divvy/logs/tail"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// SourceFile is the kind loki.source.file.
func SourceFile() component.Kind {
	tailers := &tail.Circle{} // of all instances
	build := func(env component.Env, a fileArguments) (component.Instance[fileArguments], error) {
		return newSourceFile(env, a, tailers)
	}
	kind := component.Of[fileArguments, component.None]("loki.source.file", build).Shows(live.Logs)
	kind.Lint = func(args any) []component.Mistake { return lintPatterns(args.(fileArguments)) }
	return kind
}

// lintPatterns finds a pattern that would be taken for the name of a file.
func lintPatterns(a fileArguments) []component.Mistake {
	for _, t := range a.Targets {
		if path := t.Target.Get("__path__"); !a.Match.Enabled && strings.Contains(path, "*") {
			return []component.Mistake{{Path: []string{"targets"}, Text: path + " is read as the name of one file; for a pattern, add file_match { enabled = true }"}}
		}
	}
	return nil
}

// fileArguments are the arguments of loki.source.file.
type fileArguments struct {
	// Targets name a file each in __path__; with file_match, a pattern.
	Targets   []args.Target `alloy:"targets,attr"`
	ForwardTo []Receiver    `alloy:"forward_to,attr"`

	Encoding      string            `alloy:"encoding,attr,optional"` // an IANA name; empty: UTF-8
	Decompression fileDecompression `alloy:"decompression,block,optional"`
	Watch         fileWatch         `alloy:"file_watch,block,optional"`
	Match         fileMatch         `alloy:"file_match,block,optional"`

	// TailFromEnd begins at the end of files that were there before.
	TailFromEnd bool `alloy:"tail_from_end,attr,optional"`

	// LegacyPositions is a file of Promtail, or one of Alloy elsewhere. That of Alloy in
	// the component's own folder is taken over in any case.
	LegacyPositions string `alloy:"legacy_positions_file,attr,optional"`
	OnPositionError string `alloy:"on_positions_file_error,attr,optional"`
}

// fileDecompression is the block decompression. Files that are not packed are read as
// they are.
type fileDecompression struct {
	Enabled      bool          `alloy:"enabled,attr"`
	InitialDelay time.Duration `alloy:"initial_delay,attr,optional"`
	Format       string        `alloy:"format,attr"`
}

// fileWatch is the block file_watch: how often files are looked at where the system does
// not tell of changes.
type fileWatch struct {
	MinPoll time.Duration `alloy:"min_poll_frequency,attr,optional"`
	MaxPoll time.Duration `alloy:"max_poll_frequency,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (w *fileWatch) SetToDefault() {
	*w = fileWatch{MinPoll: 250 * time.Millisecond, MaxPoll: 250 * time.Millisecond}
}

// fileMatch is the block file_match: whether targets are patterns.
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

// Validate reports everything that is wrong, joined.
func (a *fileArguments) Validate() error {
	errs := []error{a.buildSettings().Validate()}
	if a.Watch.MinPoll <= 0 || a.Watch.MaxPoll <= 0 {
		errs = append(errs, errors.New(`min_poll_frequency and max_poll_frequency must be greater than 0, for instance "250ms"`))
	}
	if a.Match.SyncPeriod <= 0 {
		errs = append(errs, errors.New(`sync_period must be greater than 0, for instance "10s"`))
	}
	if a.Match.Enabled {
		errs = append(errs, a.buildMatchConfig().Validate())
	}
	return errors.Join(errs...)
}

// buildSettings translates the arguments for the engine.
func (a *fileArguments) buildSettings() tail.Settings {
	s := tail.Settings{
		Encoding: a.Encoding, FromEnd: a.TailFromEnd, MinPoll: a.Watch.MinPoll, MaxPoll: max(a.Watch.MinPoll, a.Watch.MaxPoll),
		Legacy: a.LegacyPositions, BadPosition: a.OnPositionError,
	}
	if a.Decompression.Enabled {
		s.Format, s.Delay = a.Decompression.Format, a.Decompression.InitialDelay
	}
	return s
}

// buildMatchConfig returns what file_match looks for: nothing if it is not enabled.
func (a *fileArguments) buildMatchConfig() match.Config {
	c := match.Config{Every: a.Match.SyncPeriod, OlderThan: a.Match.IgnoreOlderThan}
	if a.Match.Enabled {
		c.Targets = args.Targets(a.Targets)
	}
	return c
}

// A sourceFile is one loki.source.file.
type sourceFile struct {
	log    *slog.Logger
	tailer *tail.Tailer
	finder *match.Finder

	mu           sync.Mutex
	forwardTo    []logs.Sink
	matchEnabled bool // the finder sets the targets
	missingPath  match.Note
}

// newSourceFile builds a loki.source.file.
func newSourceFile(env component.Env, a fileArguments, tailers *tail.Circle) (component.Instance[fileArguments], error) {
	tailer, err := tail.New(tail.Config{
		Dir: env.Dir, Log: env.Log, Registry: env.Registry, Drain: env.Drain, Live: env.Live, Flow: env.Flow,
		Circle: tailers,
	}, a.buildSettings())
	if err != nil {
		return nil, err
	}
	c := &sourceFile{log: env.Log, tailer: tailer}
	c.finder = match.NewFinder(env.Log, a.buildMatchConfig(), c.setMatchedFiles)
	c.applyArguments(a)
	return c, nil
}

// setMatchedFiles takes the files that match.
func (c *sourceFile) setMatchedFiles(list []telemetry.Target) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.matchEnabled {
		c.tailer.SetTargets(list)
	}
}

// Run reads files until ctx is done.
func (c *sourceFile) Run(ctx context.Context) error {
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	wg.Go(func() { c.finder.Run(ctx) })
	return c.tailer.Run(ctx)
}

// Update replaces the arguments. Files that stay are read on.
func (c *sourceFile) Update(a fileArguments) error {
	if err := c.tailer.Update(a.buildSettings()); err != nil {
		return err
	}
	c.applyArguments(a)
	return nil
}

// applyArguments hands receivers and targets to the engine.
func (c *sourceFile) applyArguments(a fileArguments) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if sinks := Sinks(a.ForwardTo); c.forwardTo == nil || !slices.Equal(sinks, c.forwardTo) {
		c.forwardTo = append([]logs.Sink{}, sinks...)
		c.tailer.SetSink(logs.Fanout(c.forwardTo))
	}
	if c.missingPath.Set(args.Targets(a.Targets)) {
		c.log.Warn(c.missingPath.Text)
	}
	c.matchEnabled = a.Match.Enabled
	c.finder.Update(a.buildMatchConfig())
	if !c.matchEnabled {
		c.tailer.SetTargets(args.Targets(a.Targets))
	}
}

// Health names the files that cannot be read, and why.
func (c *sourceFile) Health() component.Health {
	if problem := c.tailer.Trouble(); problem != "" {
		return component.Health{State: component.Unhealthy, Message: problem}
	}
	c.mu.Lock()
	missingPath := c.missingPath
	c.mu.Unlock()
	if missingPath.All {
		return component.Health{State: component.Unhealthy, Message: missingPath.Text}
	}
	const maxListed = 5 // of those that are named
	problems, files := c.tailer.ListProblems()
	if len(problems) == 0 {
		text := fmt.Sprintf("logs: %d", files)
		if missingPath.Text != "" {
			text += "; " + missingPath.Text
		}
		return component.Health{State: component.Healthy, Message: text}
	}
	text := fmt.Sprintf("cannot read %d of %d files: %s", len(problems), files, strings.Join(problems[:min(maxListed, len(problems))], "; "))
	if len(problems) > maxListed {
		text += "; …"
	}
	return component.Health{State: component.Unhealthy, Message: text}
}

// fileDebug is what the component's page shows.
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

// DebugInfo shows each file, and how far behind reading is.
func (c *sourceFile) DebugInfo() any {
	var d fileDebug
	for _, s := range c.tailer.Status() {
		d.Targets = append(d.Targets, fileTarget{
			Path: telemetry.Text(s.Path), Labels: s.Labels.String(), IsRunning: s.Running, ReadOffset: s.Offset, Size: s.Size,
			Behind: s.Behind, BehindFor: s.BehindFor.Round(time.Second), LastError: s.Problem,
		})
	}
	return d
}
