package tail

import (
	"slices"
	"sync"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/filematch"
	"github.com/divvy-collector/divvy/telemetry"
)

// A desiredState holds the latest targets, settings and sink. The next poll applies it.
type desiredState struct {
	targets  []telemetry.Target
	settings Settings
	sink     logs.Sink
	isNew    bool
}

// An inbox passes updates from the callers of a Tailer to its poll loop. It is safe for concurrent use.
type inbox struct {
	mu      sync.Mutex
	desired desiredState
	watcher *filematch.Watcher // woken by each change; nil outside Run
}

// takeUpdate returns the latest state. Its isNew is true only for the first call after a change.
func (in *inbox) takeUpdate() desiredState {
	in.mu.Lock()
	defer in.mu.Unlock()

	u := in.desired
	in.desired.isNew = false
	return u
}

// setWatcher replaces the watcher. The previous one is not used after the call.
func (in *inbox) setWatcher(w *filematch.Watcher) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.watcher = w
}

func (in *inbox) changeDesired(change func(*desiredState)) {
	in.mu.Lock()
	defer in.mu.Unlock()

	change(&in.desired)
	in.desired.isNew = true
	if in.watcher != nil {
		in.watcher.Wake()
	}
}

func (in *inbox) hasTarget(path string) bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	return slices.ContainsFunc(in.desired.targets, func(t telemetry.Target) bool { return t.Get(filematch.Path) == path })
}

func (in *inbox) loadSink() logs.Sink {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.desired.sink
}
