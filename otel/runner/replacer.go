package runner

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/receiver"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/otel/servers"
)

// A Replacer holds the running Instance of a component, and replaces it in two steps: StartNext and
// Commit. In between, the caller redirects data to the new Instance. A Replacer is not safe for
// concurrent use.
//
// The previous Instance normally runs until Commit. A receiver stops before its successor starts,
// unless its factory is servers.Overlapping. Its sockets stay open in between.
type Replacer struct {
	sockets              *listener.Sockets
	log                  *slog.Logger
	isReceiver, overlaps bool

	current  Instance
	stopping *supervise.Group // replaced receivers that are finishing their requests
}

// NewReplacer returns a Replacer for the components of f, which listen on sockets.
func NewReplacer(ctx context.Context, f component.Factory, sockets *listener.Sockets, log *slog.Logger) *Replacer {
	r := &Replacer{sockets: sockets, log: log, stopping: supervise.NewGroup(ctx)}
	_, r.isReceiver = f.(receiver.Factory)
	_, r.overlaps = f.(servers.Overlapping)
	return r
}

// StartNext calls start to start a new Instance. If the current Instance occupies its port,
// StartNext stops that one and tries again.
func (r *Replacer) StartNext(start func() (Instance, error)) (Instance, error) {
	r.sockets.Retain(func(listener.Address) bool { return true })
	defer r.sockets.Retain(nil)

	if r.isReceiver && !r.overlaps {
		r.stopCurrent()
	}

	next, err := start()
	if errors.Is(err, listener.ErrOwnPort) {
		r.stopCurrent()
		return start()
	}
	return next, err
}

// Commit makes next the current Instance, and stops the previous one. An overlapping receiver stops
// in the background.
func (r *Replacer) Commit(next Instance) {
	last := r.current
	if r.overlaps {
		r.stopping.Go(func() { r.stopInstance(last) })
	} else {
		r.stopInstance(last)
	}
	r.current = next
}

// Close stops the current Instance, and waits for all previous ones.
func (r *Replacer) Close() {
	r.stopCurrent()
	r.stopping.Wait()
}

func (r *Replacer) stopCurrent() {
	r.stopInstance(r.current)
	r.current = Instance{}
}

// stopTimeout is how long a stopping component may take to flush its data.
const stopTimeout = 20 * time.Second

// stopInstance stops a component that no longer receives data.
func (r *Replacer) stopInstance(inst Instance) {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()
	if err := inst.Stop(ctx); err != nil {
		r.log.Warn("stopped with an error", "err", err)
	}
}
