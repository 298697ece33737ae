// Package receive takes lines that others push: Promtail, Alloy, Fluent Bit, Vector, curl.
//
//	POST /loki/api/v1/push ─► body ─► snappy, protobuf ─┐
//	                              └─► JSON ─────────────┼─► request ─► Sink
//	POST /loki/api/v1/raw  ─► body ─► a line each ──────┘
//
// The sink gets the lines of a request in lists of at most maxBatchLines. Lines are slices of the
// body, which is read whole; labels are worked out once for each set of them, whoever
// sends it.
//
//	204  the sink is responsible for all lines, but for those that rules drop
//	400  the text names what is wrong with lines or labels; the others were taken
//	413  the body is too large
//	503  send it again: the sink refuses, or too many requests came at once
//
// Invariant: 204 is answered after the sink has taken everything, not before.
// Invariant: labels, and lines, that are wrong cost themselves alone. Only a body that
// cannot be read costs what follows the fault.
// Invariant: all bodies together take a bounded part of the memory, and a client that
// sends slowly takes no more than it has sent, about.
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

	"github.com/divvy-collector/divvy/internal/logsource"
	"github.com/divvy-collector/divvy/internal/memory"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/arrival"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Paths that a Receiver answers. The first two have shorter names, without /loki.
const (
	PathPush  = "/loki/api/v1/push"
	PathRaw   = "/loki/api/v1/raw"
	PathReady = "/ready"
)

// Config says what is done to lines and where they go.
type Config struct {
	Next     logs.Sink         // nil: they are dropped
	Labels   map[string]string // of every line; they win over those that are sent
	Rules    []*relabel.Config // applied to what is pushed, not to raw lines; valid
	MaxBytes int               // of a body, packed and unpacked

	// IncomingTime keeps the times that are sent. Without it a line has the time of its
	// arrival.
	IncomingTime bool

	// What Update ignores. All of it may be nil.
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
	clock     arrival.Clock
	bodies    bodyPool
	forwarder *logsource.Forwarder
	waiting   logs.Origin  // of times: since when requests wait for the sink, Unix ns
	logged    atomic.Int64 // the minute in which a refusal was logged last
	state     atomic.Pointer[state]
}

// A state is what requests work with. It is replaced, never changed, but for its tables.
type state struct {
	Config
	tables arrival.Tables
}

// New returns a Receiver.
func New(cfg Config) *Receiver {
	r := &Receiver{mux: http.NewServeMux(), log: cfg.Log, metrics: newMetrics(cfg.Registry), memory: cfg.Memory}
	if r.log == nil {
		r.log = slog.New(slog.DiscardHandler)
	}
	r.forwarder = logsource.NewForwarder(logsource.Config{
		Sink: func() logs.Sink { return r.state.Load().Next }, Live: cfg.Live, Flow: cfg.Flow, Lines: r.metrics.written,
	})
	r.Update(cfg)
	for path, parse := range map[string]bodyParser{PathPush: parsePush, "/api/v1/push": parsePush, PathRaw: parseRaw, "/api/v1/raw": parseRaw} {
		r.mux.Handle("POST "+path, r.metrics.trackInFlight(routes[path], r.newHandler(parse)))
	}
	r.mux.HandleFunc("GET "+PathReady, func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte("ready\n"))
	})
	return r
}

// Update replaces what is done to lines. Requests in progress keep their rules.
func (r *Receiver) Update(cfg Config) {
	if cfg.Next == nil {
		cfg.Next = logs.Fanout(nil)
	}
	r.state.Store(&state{Config: cfg})
}

// Status returns how many lines were passed on, and since when some wait for the sink; the
// zero time: none do.
func (r *Receiver) Status() (lines int64, waiting time.Time) {
	if first := r.waiting.Position(math.MaxInt64); first != math.MaxInt64 {
		waiting = time.Unix(0, first)
	}
	return r.forwarder.Lines(), waiting
}

// ServeHTTP takes a request.
func (r *Receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) { r.mux.ServeHTTP(w, req) }

// A bodyParser gives a request the lines of its body.
type bodyParser func(*request, http.Header, []byte) error

// newHandler returns a handler that reads bodies with read.
func (r *Receiver) newHandler(parse bodyParser) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		st, tenant := r.state.Load(), req.Header.Get("X-Scope-OrgID")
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
			receiver: r, state: st, ctx: req.Context(), table: st.tables.Take(),
			tenant: telemetry.Text(tenant), list: batchPool.Get().(*[]logs.Entry), reserved: &reserved,
		}
		defer in.releaseBuffers()
		err := parse(in, req.Header, body.bytes)
		err = errors.Join(err, in.flush())
		if err = in.rejections.toError(in.accepted, err); err != nil {
			r.writeError(w, err)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}
}

// writeError answers why a request was not taken, or not all of it.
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
	// Once a minute: whoever collects this log and pushes it here would never end.
	if now := time.Now().Unix() / 60; r.logged.Swap(now) != now {
		r.log.Warn("cannot take all that was pushed; more of this minute is not logged", "status", code, "err", err)
	}
	http.Error(w, err.Error(), code)
}

// parsePush reads what is sent to PathPush. A body is JSON if that is said of it or if nothing
// is said and it looks so: curl calls everything a form.
func parsePush(in *request, header http.Header, body []byte) error {
	mediaType, _, _ := strings.Cut(header.Get("Content-Type"), ";")
	mediaType = strings.TrimSpace(strings.ToLower(mediaType))
	asJSON := mediaType == "application/json" || mediaType != "application/x-protobuf" && looksLikeJSON(body)
	if asJSON && header.Get("Content-Encoding") != "snappy" {
		return parseJSON(in, body)
	}
	plain := in.receiver.bodies.newBuffer(in.state.MaxBytes, in.reserved)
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

// parseRaw reads what is sent to PathRaw: a line each. They have no labels but the fixed ones.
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

// A sinkError is one of the sink: the sender should try again.
type sinkError struct{ error }

// Unwrap returns the sink's own error.
func (e sinkError) Unwrap() error { return e.error }

// forwardLines passes on lines of a request.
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
