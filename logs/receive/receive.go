// Package receive implements Loki's push API for senders such as Promtail, Alloy, Fluent Bit, Vector
// and curl, and the log drains of Firehose and Heroku.
//
//	POST /loki/api/v1/push ─► body ─► snappy, protobuf ─┐
//	                              └─► JSON ─────────────┼─► request ─► Sink
//	POST /loki/api/v1/raw  ─► body ─► a line each ──────┘
//
// The sink gets the lines of a request in batches of at most maxBatchLines. Lines are slices of the
// body, which is read in full. Each label set is processed once and cached across senders.
//
//	204  the sink is responsible for all lines that the rules keep
//	400  the response lists invalid lines or labels; the others were accepted
//	413  the body is too large
//	503  retry: the sink failed, or there are too many concurrent requests
//
// Invariant: 204 is sent only after the sink has accepted all lines.
//
// Invariant: invalid streams and lines are skipped; the others are forwarded. Only a malformed body
// loses the lines after the error.
//
// Invariant: the total memory of all bodies is bounded, and a slow client occupies only about as
// much as it has sent.
package receive

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Paths that a Receiver serves. The first two are also served without /loki.
const (
	PathPush  = "/loki/api/v1/push"
	PathRaw   = "/loki/api/v1/raw"
	PathReady = "/ready"
)

// Config configures the processing and destination of lines.
type Config struct {
	Next     logs.Sink         // nil: lines are dropped
	Labels   map[string]string // added to every line; they override the sender's
	Rules    []*relabel.Config // must be valid; not applied to raw lines
	MaxBytes int               // limits a body, both compressed and decompressed

	// IncomingTime keeps the sender's timestamps. RecentTime keeps those that a timestamps.Retainer
	// accepts. Other lines get their arrival time.
	IncomingTime, RecentTime bool

	// Update ignores these fields. Each may be nil.
	Log      *slog.Logger
	Registry prometheus.Registerer
	Live     *live.Feed
	Flow     *live.Flow
	Memory   *memory.Account
}

// A Receiver is an http.Handler.
type Receiver struct {
	mux       *http.ServeMux
	log       *slog.Logger
	metrics   *metrics
	memory    *memory.Account
	clock     logsource.ArrivalClock
	bodies    bodyPool
	forwarder *logsource.Forwarder
	waiting   logs.Origin      // holds the times at which requests started waiting for the sink, in Unix ns
	logged    syncs.AtomicTime // when a rejection was last logged
	config    atomic.Pointer[activeConfig]
}

// An activeConfig is the configuration that requests use. It is immutable except for its tables.
type activeConfig struct {
	Config
	tables logsource.StreamTables
}

// New returns a Receiver.
func New(cfg Config) *Receiver {
	r := &Receiver{mux: http.NewServeMux(), log: cfg.Log, metrics: newMetrics(cfg.Registry), memory: cfg.Memory}
	if r.log == nil {
		r.log = slog.New(slog.DiscardHandler)
	}

	r.forwarder = logsource.NewForwarder(logsource.Config{
		Sink:  func() logs.Sink { return r.config.Load().Next },
		Live:  cfg.Live,
		Flow:  cfg.Flow,
		Lines: r.metrics.written,
	})
	r.Update(cfg)

	parsers := map[string]bodyParser{
		PathPush:       parsePush,
		"/api/v1/push": parsePush,
		PathRaw:        parseRaw,
		"/api/v1/raw":  parseRaw,
	}
	for path, parse := range parsers {
		r.mux.Handle("POST "+path, r.metrics.trackInFlight(routes[path], r.newHandler(parse)))
	}
	r.mux.HandleFunc("GET "+PathReady, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte("ready\n"))
	})
	return r
}

// Update replaces the configuration. Requests in progress keep their rules.
func (r *Receiver) Update(cfg Config) {
	if cfg.Next == nil {
		cfg.Next = logs.Fanout(nil)
	}
	r.config.Store(&activeConfig{Config: cfg})
}

// Status returns the number of forwarded lines, and since when lines have been waiting for the
// sink, or the zero time if none are.
func (r *Receiver) Status() (lines int64, waiting time.Time) {
	if first := r.waiting.Position(math.MaxInt64); first != math.MaxInt64 {
		waiting = time.Unix(0, first)
	}
	return r.forwarder.Lines(), waiting
}

// ServeHTTP implements http.Handler.
func (r *Receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) { r.mux.ServeHTTP(w, req) }

// A bodyParser adds the lines of a body to a request.
type bodyParser func(*request, http.Header, []byte) error

// newHandler returns a handler that decodes bodies with parse.
func (r *Receiver) newHandler(parse bodyParser) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		st := r.config.Load()
		tenant := req.Header.Get("X-Scope-OrgID")
		if len(tenant) > maxTenantBytes {
			r.writeError(w, fmt.Errorf("X-Scope-OrgID has %d bytes; the limit is %d", len(tenant), maxTenantBytes))
			return
		}

		reserved := r.memory.ReserveForRequest()
		defer reserved.Release()
		body := r.bodies.newBuffer(st.MaxBytes, &reserved)
		defer body.free()
		if err := body.readRequest(req); err != nil {
			r.writeError(w, err)
			return
		}

		in := &request{
			receiver: r,
			config:   st,
			ctx:      req.Context(),
			table:    st.tables.Take(),
			tenant:   telemetry.Text(tenant),
			list:     batchPool.Get().(*[]logs.Entry),
			reserved: &reserved,
		}
		defer in.releaseBuffers()

		err := parse(in, req.Header, body.bytes)
		err = errors.Join(err, in.flush())
		err = in.rejections.toError(in.accepted, err)
		if err != nil {
			r.writeError(w, err)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}
}

// writeError responds to a request that was rejected in whole or in part.
func (r *Receiver) writeError(w http.ResponseWriter, err error) {
	code := http.StatusBadRequest
	switch {
	case errors.Is(err, errTooLarge), memory.IsTooLarge(err):
		code = http.StatusRequestEntityTooLarge
	case errors.Is(err, errEncoding):
		code = http.StatusUnsupportedMediaType
	case errors.Is(err, errBusy), memory.IsExhausted(err), errors.As(err, new(sinkError)):
		code = http.StatusServiceUnavailable
		w.Header().Set("Retry-After", "1")
	}

	// Log once a minute, to avoid a loop if this log is itself pushed here.
	if r.logged.StoreIfOlder(time.Minute) {
		r.log.Warn("rejected all or part of a push request; this is logged at most once a minute",
			"status", code, "err", err)
	}
	http.Error(w, err.Error(), code)
}

// parsePush parses a body sent to PathPush. Unless the Content-Type is JSON or protobuf, the format
// is detected from the content, because curl declares every body as a form.
func parsePush(in *request, header http.Header, body []byte) error {
	mediaType, _, _ := strings.Cut(header.Get("Content-Type"), ";")
	mediaType = strings.TrimSpace(strings.ToLower(mediaType))
	asJSON := mediaType == "application/json"
	if !asJSON && mediaType != "application/x-protobuf" {
		asJSON = looksLikeJSON(body)
	}
	if asJSON && header.Get("Content-Encoding") != "snappy" {
		return parseJSON(in, body)
	}

	plain := in.receiver.bodies.newBuffer(in.config.MaxBytes, in.reserved)
	defer plain.free()
	if err := plain.decodeSnappy(body); err != nil {
		return err
	}

	var err error
	if asJSON {
		err = parseJSON(in, plain.bytes)
	} else {
		err = parseProto(in, plain.bytes)
	}
	return errors.Join(err, in.flush()) // before plain is used again
}

// parseRaw splits a body sent to PathRaw into lines. They get only the fixed labels.
func parseRaw(in *request, _ http.Header, body []byte) error {
	in.startFixedStream()
	for len(body) > 0 {
		var line []byte
		line, body = cutLine(body)
		if len(line) == 0 {
			continue
		}

		if err := in.addLine(logs.Entry{Line: line, Time: noTimestamp}); err != nil {
			return err
		}
	}
	return nil
}

// A sinkError wraps an error of the sink. The sender should retry.
type sinkError struct{ error }

// Unwrap returns the sink's own error.
func (e sinkError) Unwrap() error { return e.error }

// forwardLines appends lines of a request to the sink.
func (r *Receiver) forwardLines(ctx context.Context, list []logs.Entry) error {
	if len(list) == 0 {
		return nil
	}

	now := time.Now().UnixNano()
	r.waiting.Hold(now)
	defer r.waiting.Release(now)

	if err := r.forwarder.TryForward(ctx, list); err != nil { // the sender retries
		return sinkError{err}
	}
	return nil
}
