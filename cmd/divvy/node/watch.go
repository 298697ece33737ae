package node

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/filewatch"
	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
)

const (
	// WatchVariable has the default of --config.watch.
	WatchVariable = "DIVVY_CONFIG_WATCH"

	// watchInterval is how often the files are compared if no notification arrives.
	watchInterval = 5 * time.Second

	// settleTime is how long changed files must stay the same before they are loaded.
	settleTime = time.Second

	// removalSettleTime replaces settleTime if a file has become empty or is missing, as it is while
	// a program replaces it.
	removalSettleTime = 10 * time.Second
)

// A configWatcher reloads the configuration when its files differ from those of the latest load,
// whether or not that load succeeded.
type configWatcher struct {
	read      func() configfile.Snapshot
	attempted func() configfile.Snapshot // returns the files of the latest load
	reload    func(configfile.Snapshot) error
}

// reloadIfChanged loads changed files once they have stopped changing.
func (w configWatcher) reloadIfChanged(ctx context.Context) {
	current := w.read()
	for !current.Equals(w.attempted()) {
		previous := current
		if !w.awaitSettled(ctx, previous) {
			return
		}

		current = w.read()
		if current.Equals(previous) && !current.Equals(w.attempted()) {
			current.MustHaveText = true
			_ = w.reload(current) // it logs any error
			return
		}
	}
}

// awaitSettled waits until the files have had the content s for long enough, or differ from it. It
// returns false if ctx is done first.
func (w configWatcher) awaitSettled(ctx context.Context, s configfile.Snapshot) bool {
	wait := settleTime
	if s.LacksFileOf(w.attempted()) {
		wait = removalSettleTime
	}

	for ; wait > 0 && w.read().Equals(s); wait -= settleTime {
		if !backoff.Sleep(ctx, settleTime) {
			return false
		}
	}
	return true
}

// watchConfig reloads the configuration after each change of its files, until ctx is done.
func (c *Collector) watchConfig(ctx context.Context) {
	cfg := filewatch.Config{Every: watchInterval, Log: c.log}
	for _, path := range c.cfg.Files.Merged.ListNames(c.path) {
		if _, isInline := c.cfg.Files.Merged.Inline[path]; isInline {
			continue
		}

		info, err := os.Stat(path) // it fails while the file is being replaced
		switch {
		case err == nil && info.IsDir():
			cfg.Patterns = append(cfg.Patterns, filepath.Join(configfile.EscapeGlob(path), "*.alloy"))
		case err == nil && !info.Mode().IsRegular():
			c.log.Warn("--config.watch has no effect, because the configuration is not in a regular file", "path", path)
			return
		case cfg.Path == "":
			cfg.Path = path
		default:
			cfg.Patterns = append(cfg.Patterns, configfile.EscapeGlob(path))
		}
	}

	watcher := configWatcher{read: c.loader.readSnapshot, attempted: c.loader.lastAttempt, reload: c.reloadSnapshot}
	watcher.reloadIfChanged(ctx)
	filewatch.Watch(ctx, cfg, func() { watcher.reloadIfChanged(ctx) })
}
