package listener

import (
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
)

// The backoff between attempts to listen. A predecessor often frees its port within milliseconds.
const (
	MinBackoff = 20 * time.Millisecond
	MaxBackoff = time.Second
)

// Retry calls serve until ctx is done, with a backoff. It reports each error.
func Retry(ctx context.Context, serve func() error, report func(error)) {
	for retry := (backoff.Backoff{Min: MinBackoff, Max: MaxBackoff}); ctx.Err() == nil; retry.Wait(ctx) {
		if err := serve(); err != nil && ctx.Err() == nil {
			report(err)
		}
	}
}

// A Server serves one address until its context is done.
type Server interface {
	comparable
	Address() Address
	Run(ctx context.Context)
}

// Follow runs each server in desired until it is removed or ctx is done, and then waits for all of
// them. A new server starts while the one that it replaces still drains.
func Follow[S Server](ctx context.Context, sockets *Sockets, desired *cell.Cell[[]S]) {
	servers := supervise.NewGroup(ctx)
	defer servers.Wait()

	running := map[S]context.CancelFunc{}
	apply := func(list []S) {
		addresses := map[Address]bool{}
		for _, s := range list {
			addresses[s.Address()] = true
		}
		sockets.expectFirst(addresses)

		// Before a server stops, it must be known whether its socket has a successor.
		sockets.Retain(func(a Address) bool { return addresses[a] })
		for s, stop := range running {
			if !slices.Contains(list, s) {
				stop()
				delete(running, s)
			}
		}

		for _, s := range list {
			if running[s] == nil {
				serverCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
				running[s] = stop
				servers.Go(func() { s.Run(serverCtx) })
			}
		}
	}
	defer apply(nil)

	for ctx.Err() == nil {
		list, changed := desired.Get()
		apply(list)
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}
