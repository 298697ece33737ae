package pipeline

import (
	"errors"
	"fmt"

	"github.com/divvy-collector/divvy/telemetry/live"
)

// ErrLiveOff is returned by Watch while the configuration does not allow it.
var ErrLiveOff = errors.New(`live debugging is off: add "livedebugging { enabled = true }" to the configuration`)

// ErrNoLive is wrapped by the error of Watch if the component does not exist or does not support
// live debugging.
var ErrNoLive = errors.New("no live data")

// ShowLive enables or disables live debugging. It is disabled initially.
func (p *Pipeline) ShowLive(on bool) { p.liveEnabled.Store(on) }

// LiveShown reports whether live debugging is enabled.
func (p *Pipeline) LiveShown() bool { return p.liveEnabled.Load() }

// Watch returns a watcher that samples the data of a component with the given probability, from 0
// to 1. The caller must close it: it stays open when the component stops or live debugging is
// disabled.
func (p *Pipeline) Watch(id string, probability float64) (*live.Watcher, error) {
	inst, err := p.findWatchableInstance(id)
	if err != nil {
		return nil, err
	}
	return inst.live.Watch(probability), nil
}

// FindFeed returns the live debugging feed of a component. It returns the same errors as Watch.
func (p *Pipeline) FindFeed(id string) (*live.Feed, error) {
	inst, err := p.findWatchableInstance(id)
	if err != nil {
		return nil, err
	}
	return &inst.live, nil
}

// findWatchableInstance returns the instance with the given ID if live debugging is available for
// it.
func (p *Pipeline) findWatchableInstance(id string) (*instance, error) {
	n := p.store.currentTree().byID(id)
	switch {
	case !p.LiveShown():
		return nil, ErrLiveOff
	case n == nil:
		return nil, fmt.Errorf("%w: there is no component %q", ErrNoLive, id)
	case n.inst == nil || n.inst.kind.Data == "":
		return nil, fmt.Errorf("%w of %q: this component type does not support live debugging", ErrNoLive, id)
	}
	return n.inst, nil
}
