package otel

import (
	"context"
	"errors"
	"iter"
	"sync/atomic"

	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/internal/accounting"
	"github.com/divvy-collector/divvy/internal/otelserver"
	"github.com/divvy-collector/divvy/otel/wire"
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

// CountIn makes d count its items, and show those that are dropped or fail.
// It must be called before d is used, and returns d.
func (d *Gate) CountIn(ledger *accounting.Ledger, feed *live.Feed, role Role) *Gate {
	d.ledger, d.feed, d.role = ledger, feed, role
	return d
}

// An amount describes the items of one request.
type amount struct {
	unit    accounting.Unit
	items   int
	service string // of the first resource
}

func measureItems(data any) amount {
	switch d := data.(type) {
	case wire.Request:
		a := amount{unit: units[d.Signal], items: d.Items}
		for a.service = range d.ByService() {
			break
		}
		return a
	case pmetric.Metrics:
		return amount{accounting.DataPoints, d.DataPointCount(), findService(d.ResourceMetrics().All())}
	case plog.Logs:
		return amount{accounting.LogRecords, d.LogRecordCount(), findService(d.ResourceLogs().All())}
	}
	d := data.(ptrace.Traces)
	return amount{accounting.Spans, d.SpanCount(), findService(d.ResourceSpans().All())}
}

// findService returns the service.name of the first resource that has one.
func findService[R interface{ Resource() pcommon.Resource }](resources iter.Seq2[int, R]) string {
	for _, r := range resources {
		if name, ok := r.Resource().Attributes().Get("service.name"); ok {
			return name.AsString()
		}
	}
	return ""
}

// A filterCall is a request inside a component that filters. Its context carries it to the Outlet.
type filterCall struct {
	ledger    *accounting.Ledger
	forwarded atomic.Int64
	watched   *watchList // nil while the component is not watched
}

type callKey struct{}

// countCall passes data to a component, and counts the items that do not reach its Outlet.
func countCall[D any, F ~func(context.Context, D) error](ctx context.Context, d *Gate, data D, choose func(*Input) F) error {
	if d.ledger == nil {
		return callInput(ctx, d, data, choose)
	}
	in, c := measureItems(data), &filterCall{ledger: d.ledger}
	if d.role == Filters {
		ctx = context.WithValue(ctx, callKey{}, c)
		if d.feed.Watched() {
			c.watched = &watchList{texts: map[string]int{}}
			c.watched.add(data, 1)
		}
	}
	err := callInput(ctx, d, data, choose)
	rest := int64(in.items) - c.forwarded.Load()
	_, isDownstream := errors.AsType[downstreamError](err)
	e := accounting.Entry{Unit: in.unit}
	switch {
	case rest <= 0:
		e.Created = -rest
	case d.role == Filters && (err == nil || isDownstream):
		e.Dropped = rest
		c.watched.showMissing(d.feed, "dropped: ")
	case err != nil && d.role == Holds, err == nil && d.role == Queues: // the component's other Gate counts them
		return err
	case err != nil:
		e.Failed, e.Failure = rest, accounting.Failure{Error: err.Error()}
		c.watched.showMissing(d.feed, "failed: ")
		if in.service != "" {
			e.Failure.Example = "service " + in.service
		}
		if isDownstream || d.isTemporary(ctx, err) {
			e.Returned = rest
		}
	case d.role == Converts:
		e.Out, e.Merged = rest, rest
	default:
		e.Held = rest
	}
	d.ledger.Add(e)
	return err
}

// isTemporary reports whether an error has a cause outside the component, such as a reload. The
// errors of a memory_limiter, which filters, are its own.
func (d *Gate) isTemporary(ctx context.Context, err error) bool {
	return ctx.Err() != nil || otelserver.IsMemoryError(err) || errors.Is(err, errNotStarted) || errors.Is(err, errStopped) ||
		d.role != Filters && !consumererror.IsPermanent(err)
}

// observeOutput records data before it leaves the component, because the targets may modify it.
func (o *Outlet) observeOutput(ctx context.Context, data any) amount {
	reportLive(o.Live, o.Flow, data)
	out := measureItems(data)
	if c, ok := ctx.Value(callKey{}).(*filterCall); ok && c.ledger == o.Flow.Ledger() {
		c.forwarded.Add(int64(out.items))
		c.watched.add(data, -1)
	}
	return out
}

// countResult adds items to the ledger, as failed if the targets have returned an error. It returns
// err.
func (o *Outlet) countResult(out amount, err error) error {
	n, ledger := int64(out.items), o.Flow.Ledger()
	e := accounting.Entry{Unit: out.unit, Counts: accounting.Counts{Out: n}}
	if err != nil {
		e.Counts, e.Failure = accounting.Counts{Failed: n, Returned: n}, accounting.Failure{Error: err.Error()}
	}
	switch o.Role {
	case Converts:
		e.Created = n
	case Holds:
		e.Held = -n
	}
	ledger.Add(e)
	return err
}
