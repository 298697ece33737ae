package push

import (
	"cmp"
	"context"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/httpsend"
	"github.com/divvy-collector/divvy/deliver/queue"
)

var _ deliver.Signal = (*endpoint)(nil)

// Open checks a record of the queue.
func (e *endpoint) Open(rec queue.Record) (items int, err error) {
	b, err := readBlock(rec)
	return toItems(b.raw), err
}

// Post sends recs in one request.
func (e *endpoint) Post(ctx context.Context, recs []queue.Record, try deliver.Try) deliver.Answer {
	r, err := readRequest(recs)
	if err != nil {
		return deliver.Answer{Outcome: deliver.Rejected, Code: deliver.UnreadableReason, Text: err.Error()}
	}

	c := e.config.Load()
	buffer := httpsend.NewBuffer()
	defer buffer.Release()
	r.joinBlocks(buffer.Bytes)
	buffer.Bytes = r.body

	begin := time.Now()
	reply := e.Client().Post(ctx, httpsend.Request{Header: c.buildHeader(r.tenant), Buffer: buffer, Attempt: try.Before})
	e.metrics.observeRequest(c.URL, e.tenantLabel(r.tenant), r, reply, time.Since(begin))

	v := classifyResponse(reply, r.lines, c.Retry429)
	if v.Outcome == deliver.Stored {
		v.lost = e.countRejected(recs, v.reason, reply.Text, v.lost)
	}
	e.countResult(r, reply, v)

	a := reply.Answer(v.Outcome, v.Blame)
	a.Tenant = r.tenant
	a.Code = cmp.Or(v.reason, a.Code)
	a.Size = r.raw
	if a.Throttled {
		a.Limited = e.findLimitedStream(recs, reply.Text)
	}
	return a
}

// buildHeader returns the request header for the tenant of a record.
func (e *Endpoint) buildHeader(tenant string) []httpsend.Field {
	header := append(make([]httpsend.Field, 0, 2), httpsend.Field{Name: "Content-Type", Value: "application/x-protobuf"})
	tenant = cmp.Or(tenant, e.Tenant)
	if tenant != "" {
		header = append(header, httpsend.Field{Name: headerTenant, Value: tenant})
	}
	return header
}

// probe sends a request without lines, for a tenant that is likely to be admitted.
func (e *endpoint) probe(ctx context.Context) deliver.Answer {
	tenant := e.accepted.Load()
	if tenant == nil {
		tenant = new(e.tenants.pickAny())
	}

	emptySnappyBlock := []byte{0}
	reply := e.Client().Post(ctx, httpsend.Request{Header: e.config.Load().buildHeader(*tenant), Body: emptySnappyBlock})
	return reply.Answer(reply.Outcome(), deliver.Unnamed)
}

// countResult counts the result of a request.
func (e *endpoint) countResult(r request, reply deliver.Reply, v verdict) {
	name := e.tenantLabel(r.tenant)
	switch v.Outcome {
	case deliver.Taken:
		e.counter.AddSent(name, r.lines, len(r.body))
		e.metrics.observeLatency(e.config.Load().URL, name, r)
		e.accepted.Store(new(r.tenant))
	case deliver.Stored:
		lost := len(r.body) * v.lost / max(1, r.lines)
		e.counter.AddSent(name, r.lines-v.lost, len(r.body)-lost)
		e.counter.AddDropped(name, v.reason, v.lost, lost)
		e.logRejection(v.lost, reply.Text)
	case deliver.Failed, deliver.Barred:
		e.counter.AddRetry(name)
	}
}

// logRejection warns of rejected lines once a minute, because the warning may be sent as well.
func (e *endpoint) logRejection(lines int, reason string) {
	if e.logged.StoreIfOlder(time.Minute) {
		e.Logger().Warn("the receiver rejects lines; they are discarded, the others are stored",
			"lines", lines, "reason", reason)
	}
}

// Cut splits records into lines.
func (e *endpoint) Cut(recs []queue.Record) (list []deliver.Piece, err error) {
	for _, rec := range recs {
		p, err := cutRecord(rec)
		if err != nil {
			return list, err
		}
		list = append(list, p...)
	}
	return list, nil
}

// Join is the inverse of Cut.
func (e *endpoint) Join(pieces []deliver.Piece) queue.Record { return joinPieces(pieces) }

// Name returns the labels of a stream.
func (e *endpoint) Name(p deliver.Piece) string {
	one := p.Of.(decodedLine)
	if one.tenant == "" {
		return one.labels
	}
	return one.labels + " of tenant " + one.tenant
}

// Dropped counts dropped lines.
func (e *endpoint) Dropped(recs []queue.Record, reason string) {
	for _, rec := range recs {
		b, _ := readBlock(rec) // an unreadable record has no tenant
		e.counter.AddDropped(e.tenantLabel(b.tenant), reason, int(rec.Items), len(rec.Payload))
	}
}
