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
	"github.com/divvy-collector/divvy/otel"
)

// A replacer holds the running instance of a component, and replaces it in two steps: startNext and
// commit. In between, the caller redirects data to the new instance. A replacer is not safe for
// concurrent use.
//
// The previous instance normally runs until commit. A receiver stops before its successor starts,
// unless its factory is otel.OverlappingFactory. Its sockets stay open in between.
type replacer struct {
	sockets              *listener.Sockets
	log                  *slog.Logger
	isReceiver, overlaps bool

	current  instance
	stopping *supervise.Group // replaced receivers that are finishing their requests
	hanging  *supervise.Group // nothing waits for it: see stopInBackground
}

// newReplacer returns a replacer for the components of f, which listen on sockets.
func newReplacer(ctx context.Context, f component.Factory, sockets *listener.Sockets, log *slog.Logger) *replacer {
	r := &replacer{sockets: sockets, log: log, stopping: supervise.NewGroup(ctx), hanging: supervise.NewGroup(ctx)}
	_, r.isReceiver = f.(receiver.Factory)
	_, r.overlaps = f.(otel.OverlappingFactory)
	return r
}

// startNext calls start to start a new instance. If the current instance occupies its port,
// startNext stops that one and tries again.
func (r *replacer) startNext(start func() (instance, error)) (instance, error) {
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

// commit makes next the current instance, and stops the previous one. An overlapping receiver stops
// in the background.
func (r *replacer) commit(next instance) {
	last := r.current
	if r.overlaps {
		r.stopping.Go(func() { r.stopInstance(last) })
	} else {
		r.stopInstance(last)
	}
	r.current = next
}

// close stops the current instance, and waits for all previous ones.
func (r *replacer) close() {
	r.stopCurrent()
	r.stopping.Wait()
}

func (r *replacer) stopCurrent() {
	r.stopInstance(r.current)
	r.current = instance{}
}

// abandonCurrent stops the current instance without waiting for its collection.
func (r *replacer) abandonCurrent() {
	r.stopInBackground(r.current)
	r.current = instance{}
}

// stopInBackground returns a channel that is closed when inst has stopped. Its goroutine ends with
// the collection of inst, which nothing can cancel.
func (r *replacer) stopInBackground(inst instance) <-chan struct{} {
	done := make(chan struct{})
	inst.mayHang = false
	r.hanging.Go(func() {
		defer close(done)
		r.stopInstance(inst)
	})
	return done
}

// stopTimeout is how long a stopping component may take to flush its data.
const stopTimeout = 20 * time.Second

// stopInstance stops a component that no longer receives data.
func (r *replacer) stopInstance(inst instance) {
	ctx, cancel := context.WithTimeout(context.Background(), stopTimeout)
	defer cancel()

	if inst.mayHang {
		select {
		case <-r.stopInBackground(inst):
		case <-ctx.Done():
			r.log.Warn("stopped without waiting for the collection")
		}
		return
	}

	if err := inst.stop(ctx); err != nil {
		r.log.Warn("stopped with an error", "err", err)
	}
}
