package otel

import (
	"context"
	"errors"
	"sync/atomic"

	"go.opentelemetry.io/collector/consumer/consumererror"

	"github.com/divvy-collector/divvy/base/accounting"
)

// The collector's components do not report dropped items. So the Gate and the Outlet of a component
// count its items, and its Role explains the difference.

// A Role classifies the items that a component has accepted without forwarding them.
type Role uint8

// The roles.
const (
	Filters  Role = iota // they were dropped
	Converts             // they became part of other items, of the same or another signal
	Holds                // they are forwarded or dropped later
	Queues               // they are counted behind the Gate
)

// A filterCall is a request inside a component that filters. Its context carries it to the Outlet.
type filterCall struct {
	ledger    *accounting.Ledger
	forwarded atomic.Int64
	watched   *watchList // nil while the component is not watched
}

type callKey struct{}

// An inputCounter counts the items that enter a component. The zero value is disabled.
type inputCounter struct {
	ledger *accounting.Ledger
	feed   liveFeed // shows dropped and failed items; required with a ledger
	role   Role
}

// countInput calls consume, which passes data to a component, and counts the items that do not reach
// its Outlet.
func countInput[D any](ctx context.Context, c *inputCounter, data D, consume func(context.Context) error) error {
	if c.ledger == nil {
		return consume(ctx)
	}

	in := measureItems(data)
	call := &filterCall{ledger: c.ledger}
	if c.role == Filters {
		ctx = context.WithValue(ctx, callKey{}, call)
		if c.feed.Watched() {
			call.watched = &watchList{texts: map[string]int{}}
			call.watched.add(data, 1)
		}
	}

	err := consume(ctx)

	rest := int64(in.items) - call.forwarded.Load()
	_, isDownstream := errors.AsType[downstreamError](err)
	hasOwnError := err != nil && !isDownstream

	e := accounting.Entry{Unit: in.unit}
	switch {
	case rest <= 0:
		e.Created = -rest
	case c.role == Filters && !hasOwnError:
		e.Dropped = rest
		call.watched.showMissing(c.feed, "dropped: ")
	case err != nil && c.role == Holds, err == nil && c.role == Queues: // the component's other Gate counts them
		return err
	case err != nil:
		e.Failed = rest
		e.Failure = accounting.Failure{Error: err.Error()}
		call.watched.showMissing(c.feed, "failed: ")
		if in.service != "" {
			e.Failure.Example = "service " + in.service
		}
		if isDownstream || c.isTemporary(ctx, err) {
			e.Returned = rest
		}
	case c.role == Converts:
		e.Out = rest
		e.Merged = rest
	default:
		e.Held = rest
	}

	c.ledger.Add(e)
	return err
}

// isTemporary reports whether an error has a cause outside the component, such as a reload. The
// errors of a memory_limiter, which filters, are its own.
func (c *inputCounter) isTemporary(ctx context.Context, err error) bool {
	isNotRunning := errors.Is(err, ErrNotStarted) || errors.Is(err, errStopped)
	if ctx.Err() != nil || isMemoryError(err) || isNotRunning {
		return true
	}
	return c.role != Filters && !consumererror.IsPermanent(err)
}

// observeOutput records data before it leaves the component, because the targets may modify it.
func (o *Outlet) observeOutput(ctx context.Context, data any) amount {
	ReportLive(o.Live, o.Flow, data)

	out := measureItems(data)
	if call, ok := ctx.Value(callKey{}).(*filterCall); ok && call.ledger == o.Flow.Ledger() {
		call.forwarded.Add(int64(out.items))
		call.watched.add(data, -1)
	}
	return out
}

// countOutput adds items to the ledger, as failed if the targets have returned an error. It returns
// err.
func (o *Outlet) countOutput(out amount, err error) error {
	n := int64(out.items)
	e := accounting.Entry{Unit: out.unit, Out: n}
	if err != nil {
		e.Counts = accounting.Counts{Failed: n, Returned: n}
		e.Failure = accounting.Failure{Error: err.Error()}
		if consumererror.IsPermanent(err) {
			e.Refused = n
		}
	}

	switch o.Role {
	case Converts:
		e.Created = n
	case Holds:
		e.Held = -n
	}

	o.Flow.Ledger().Add(e)
	return err
}
