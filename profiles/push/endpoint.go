package push

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/deliver/httpsend"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/deliver/writer"
)

const (
	lanes     = 32       // concurrent requests of one endpoint
	maxFlight = 16 << 20 // bytes of profiles that wait in the lanes of one endpoint
	laneDepth = 64       // profiles that wait in one lane
)

// Paths of the API below an endpoint's URL.
const (
	pathPush   = "/push.v1.PusherService/Push"
	pathIngest = "/ingest"
)

// An endpoint is the deliver.Signal of one server. A request has one profile, which cannot be divided.
type endpoint struct {
	*writer.Endpoint
	config  atomic.Pointer[Endpoint]
	latency atomic.Pointer[latencyObservers]
	metrics *metrics
	counter writer.Counter
}

// buildSettings returns the settings of the shared writer for c.
func buildSettings(c Endpoint) writer.Settings {
	return writer.Settings{
		Place: c.toPlace(),
		Delivery: deliver.Settings{
			Capacity:   laneDepth,
			MaxItems:   1,
			MinBackoff: c.MinBackoff,
			MaxBackoff: c.MaxBackoff,
		},
		HTTP: &httpsend.Config{
			Name:    "pyroscope_write",
			URL:     c.URL,
			Timeout: c.Timeout,
			Headers: c.Headers,
			HTTP:    c.HTTP,
		},
		Destination: writer.HashDestination(c.URL, c.Headers, writer.FindUsername(c.HTTP)),
		Account:     account.DescribeHTTP(c.URL, c.Headers, c.HTTP),
	}
}

func (w *Writer) newEndpoint(shared *writer.Endpoint, c Endpoint) *endpoint {
	e := &endpoint{Endpoint: shared, metrics: w.metrics}
	e.Configure(c)
	return e
}

// Protocol implements writer.Handler.
func (e *endpoint) Protocol() writer.Protocol {
	return writer.Protocol{
		Signal:   e,
		Queue:    deliver.Config{MaxFlight: maxFlight, NoSearch: true},
		Isolates: true,
		Probe:    e.sendProbe,
		Totals:   e.counter.Totals,
	}
}

// Configure implements writer.Handler.
func (e *endpoint) Configure(c Endpoint) {
	e.config.Store(&c)
	e.latency.Store(new(e.metrics.newObservers(c.toPlace().Redacted())))
}

// Open rejects a record that this version cannot send.
func (e *endpoint) Open(rec queue.Record) (items int, err error) {
	_, err = newRequest(rec)
	return 1, err
}

// newRequest returns the request for a record.
func newRequest(rec queue.Record) (httpsend.Request, error) {
	switch rec.Kind {
	case kindPush:
		header := []httpsend.Field{
			{Name: "Content-Type", Value: "application/proto"},
			{Name: "Connect-Protocol-Version", Value: "1"},
		}
		return httpsend.Request{Path: pathPush, Body: rec.Payload, Header: header}, nil
	case kindIngest:
		in, err := decodeIngest(rec.Payload)
		if err != nil {
			return httpsend.Request{}, fmt.Errorf("read a request to %s: %w", pathIngest, err)
		}

		r := httpsend.Request{Path: pathIngest, Query: in.query, Body: in.body}
		for _, contentType := range in.contentTypes {
			r.Header = append(r.Header, httpsend.Field{Name: "Content-Type", Value: contentType})
		}
		return r, nil
	}
	return httpsend.Request{}, fmt.Errorf("read a record: unknown kind %d", rec.Kind)
}

// Post sends one profile.
func (e *endpoint) Post(ctx context.Context, recs []queue.Record, try deliver.Try) deliver.Answer {
	rec := recs[0]
	latency := e.latency.Load()
	start := time.Now()

	request, err := newRequest(rec)
	if err != nil {
		return deliver.Answer{Outcome: deliver.Rejected, Code: deliver.UnreadableReason, Text: err.Error()}
	}

	request.Attempt = try.Before
	reply := e.Client().Post(ctx, request)
	latency.observeRequest(rec.Kind, time.Since(start))

	outcome, tries := classifyReply(reply, rec.Kind, *e.config.Load())
	if outcome == deliver.Taken {
		e.counter.AddSent("", int(rec.Items), len(rec.Payload))
		latency.observeDelivery(rec.Kind, time.Since(try.Since))
	}

	a := reply.Answer(outcome, deliver.Unnamed)
	a.Tries = tries
	a.Size = len(rec.Payload)
	return a
}

// sendProbe sends a request without profiles.
func (e *endpoint) sendProbe(ctx context.Context) deliver.Answer {
	request, _ := newRequest(queue.Record{Kind: kindPush}) // this kind has no errors
	reply := e.Client().Post(ctx, request)
	return reply.Answer(reply.Outcome(), deliver.Unnamed)
}

// Cut returns each record as a piece.
func (e *endpoint) Cut(recs []queue.Record) ([]deliver.Piece, error) {
	list := make([]deliver.Piece, len(recs))
	for i, rec := range recs {
		list[i] = deliver.Piece{Series: uint64(rec.Lane), Time: rec.MaxTime, Of: rec}
	}
	return list, nil
}

// Join returns the record of a piece.
func (e *endpoint) Join(pieces []deliver.Piece) queue.Record { return pieces[0].Of.(queue.Record) }

// Name describes a profile without decoding it.
func (e *endpoint) Name(p deliver.Piece) string {
	at := time.UnixMilli(p.Time).Format(time.RFC3339)
	return fmt.Sprintf("of %s, %d bytes", at, len(p.Of.(queue.Record).Payload))
}

// Dropped counts dropped profiles.
func (e *endpoint) Dropped(recs []queue.Record, reason string) {
	for _, rec := range recs {
		e.counter.AddDropped("", reason, int(rec.Items), len(rec.Payload))
	}
}
