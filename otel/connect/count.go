package connect

import (
	"context"
	"errors"
	"sync/atomic"

	"go.opentelemetry.io/collector/consumer/consumererror"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/otel/servers"
	"github.com/divvy-collector/divvy/telemetry/live"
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

// An InputCounter counts the items that enter a component. The zero value is disabled.
type InputCounter struct {
	Ledger *accounting.Ledger
	Feed   liveFeed // shows dropped and failed items; required with a Ledger
	Role   Role
}

// CountCall calls consume, which passes data to a component, and counts the items that do not reach
// its Outlet.
func CountCall[D any](ctx context.Context, c *InputCounter, data D, consume func(context.Context) error) error {
	if c.Ledger == nil {
		return consume(ctx)
	}

	in := MeasureItems(data)
	call := &filterCall{ledger: c.Ledger}
	if c.Role == Filters {
		ctx = context.WithValue(ctx, callKey{}, call)
		if c.Feed.Watched() {
			call.watched = &watchList{texts: map[string]int{}}
			call.watched.add(data, 1)
		}
	}

	err := consume(ctx)

	rest := int64(in.Items) - call.forwarded.Load()
	_, isDownstream := errors.AsType[downstreamError](err)
	hasOwnError := err != nil && !isDownstream

	e := accounting.Entry{Unit: in.unit}
	switch {
	case rest <= 0:
		e.Created = -rest
	case c.Role == Filters && !hasOwnError:
		e.Dropped = rest
		call.watched.showMissing(c.Feed, "dropped: ")
	case err != nil && c.Role == Holds, err == nil && c.Role == Queues: // the component's other Gate counts them
		return err
	case err != nil:
		e.Failed = rest
		e.Failure = accounting.Failure{Error: err.Error()}
		call.watched.showMissing(c.Feed, "failed: ")
		if in.service != "" {
			e.Failure.Example = "service " + in.service
		}
		if isDownstream || c.isTemporary(ctx, err) {
			e.Returned = rest
		}
	case c.Role == Converts:
		e.Out = rest
		e.Merged = rest
	default:
		e.Held = rest
	}

	c.Ledger.Add(e)
	return err
}

// isTemporary reports whether an error has a cause outside the component, such as a reload. The
// errors of a memory_limiter, which filters, are its own.
func (c *InputCounter) isTemporary(ctx context.Context, err error) bool {
	isNotRunning := errors.Is(err, ErrNotStarted) || errors.Is(err, errStopped)
	if ctx.Err() != nil || servers.IsMemoryError(err) || isNotRunning {
		return true
	}
	return c.Role != Filters && !consumererror.IsPermanent(err)
}

// An OutputCounter counts the items that leave a component.
type OutputCounter struct {
	Live *live.Feed // may be nil
	Flow *live.Flow // may be nil
	Role Role
}

// Observe records data before it leaves the component, because the targets may modify it.
func (o OutputCounter) Observe(ctx context.Context, data any) Amount {
	ReportLive(o.Live, o.Flow, data)

	out := MeasureItems(data)
	if call, ok := ctx.Value(callKey{}).(*filterCall); ok && call.ledger == o.Flow.Ledger() {
		call.forwarded.Add(int64(out.Items))
		call.watched.add(data, -1)
	}
	return out
}

// CountResult adds items to the ledger, as failed if the targets have returned an error. It returns
// err.
func (o OutputCounter) CountResult(out Amount, err error) error {
	n := int64(out.Items)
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
