package local

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/components/adapter"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/logs/filematch"
	"github.com/divvy-collector/divvy/logs/tail"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// FileMatch returns the component type local.file_match. It lists an old file that one of tailers must finish.
func FileMatch(tailers *tail.PositionGroup) component.Kind {
	build := func(env component.Env, a fileMatchArguments) (component.Instance[fileMatchArguments], error) {
		return newFileMatch(env, a, tailers)
	}

	return component.Of[fileMatchArguments, adapter.TargetsExport]("local.file_match", build).
		As(accounting.RoleDiscovery, component.OnlyReads).Shows(live.Targets)
}

// fileMatchArguments are the arguments of local.file_match.
type fileMatchArguments struct {
	// PathTargets have a glob pattern in __path__, and an optional exclusion pattern in
	// __path_exclude__.
	PathTargets []args.Target `alloy:"path_targets,attr"`

	// SyncPeriod is the interval between scans. New files are detected immediately if the file
	// system supports notifications.
	SyncPeriod time.Duration `alloy:"sync_period,attr,optional"`

	// IgnoreOlderThan excludes files that have not changed for this duration; 0 disables it.
	IgnoreOlderThan time.Duration `alloy:"ignore_older_than,attr,optional"`
}

// SetToDefault sets the documented defaults.
func (a *fileMatchArguments) SetToDefault() {
	*a = fileMatchArguments{SyncPeriod: 10 * time.Second}
}

// Validate returns all argument errors, joined.
func (a *fileMatchArguments) Validate() error {
	return errors.Join(adapter.CheckPositive("sync_period", a.SyncPeriod), a.buildConfig("", nil).Validate())
}

// buildConfig translates the arguments for the engine.
func (a *fileMatchArguments) buildConfig(dir string, tailers *tail.PositionGroup) filematch.Config {
	return filematch.Config{
		Targets:             args.Targets(a.PathTargets),
		Every:               a.SyncPeriod,
		OlderThan:           a.IgnoreOlderThan,
		Dir:                 dir,
		HasUnread:           tailers.HasUnread,
		CallerReportsDenial: true, // see Health
	}
}

// A fileMatch is one local.file_match.
type fileMatch struct {
	dir     string
	log     *slog.Logger
	flow    *live.Flow
	finder  *filematch.Finder
	tailers *tail.PositionGroup

	mu           sync.Mutex
	missingPaths filematch.Note
}

// newFileMatch scans for files before it returns, so that dependent components start with the full
// list.
func newFileMatch(
	env component.Env, a fileMatchArguments, tailers *tail.PositionGroup,
) (component.Instance[fileMatchArguments], error) {
	show := adapter.ShowTargets(env)
	publish := func(list []telemetry.Target) {
		show(list)
		env.Export(adapter.TargetsExport{Targets: args.FromTargets(list)})
	}
	publish(filematch.Expand(a.buildConfig(env.Dir, tailers), time.Now()).Targets)

	f := &fileMatch{dir: env.Dir, log: env.Log, flow: env.Flow, tailers: tailers}
	f.finder = filematch.NewFinder(env.Log, a.buildConfig(env.Dir, tailers), publish)
	f.warnOfMissingPaths(a)
	return f, nil
}

// warnOfMissingPaths reports targets that have no path, and logs them once.
func (f *fileMatch) warnOfMissingPaths(a fileMatchArguments) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.missingPaths.Set(args.Targets(a.PathTargets)) {
		f.log.Warn(f.missingPaths.Text)
	}
	adapter.ReportIgnoredTargets(f.flow, f.missingPaths.Text)
}

// Run scans for files until ctx is done.
func (f *fileMatch) Run(ctx context.Context) error {
	f.finder.Run(ctx)
	return nil
}

// Update replaces the patterns.
func (f *fileMatch) Update(a fileMatchArguments) error {
	f.finder.Update(a.buildConfig(f.dir, f.tailers))
	f.warnOfMissingPaths(a)
	return nil
}

// Sources returns the directories that cannot be searched and the patterns without files, which the readers
// of the files never see.
func (f *fileMatch) Sources() []status.Source {
	return append(f.finder.FailingSources(), f.finder.Found().Unmatched...)
}

// Health reports the number of matching files and the unreadable directories. The component is
// unhealthy if no target has a path, or if no file matches and a directory is unreadable.
func (f *fileMatch) Health() component.Health {
	f.mu.Lock()
	missingPaths := f.missingPaths
	f.mu.Unlock()

	if missingPaths.All {
		return component.Health{State: component.Unhealthy, Message: missingPaths.Text}
	}

	found := f.finder.Found()
	h := component.Health{State: component.Healthy, Message: fmt.Sprintf("files that match: %d", len(found.Targets))}
	if len(found.Denied) > 0 {
		h.Message += "; may not read " + strings.Join(found.Denied, ", ")
		if len(found.Targets) == 0 {
			h.State = component.Unhealthy
			h.Extent.Local = len(found.Denied)
		}
	}
	if missingPaths.Text != "" {
		h.Message += "; " + missingPaths.Text
	}
	return h
}
