// Package faro receives the telemetry of Grafana's Faro SDK. Logs, events, measurements and
// exceptions become log lines, and traces stay OTLP.
//
// Invariant: the status 202 means that the outputs have accepted the data.
//
// Limitation: a request that is retried because its lines were not accepted duplicates its spans.
package faro

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"github.com/rs/cors"
	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/otlpjson"
)

// Config holds the dependencies of a Handler. Only Source is required.
type Config struct {
	Source   *logsource.Source
	Memory   *memory.Account
	Ledger   *accounting.Ledger
	Registry prometheus.Registerer
}

// Settings may change while a Handler serves.
type Settings struct {
	Labels          map[string]string // an empty value is that of the field with the same name
	JSON            bool              // the format of lines; otherwise logfmt
	APIKey          string            // empty: none is required
	Origins         []string          // of pages that may send; empty: no CORS
	MaxBodyBytes    int64
	IncludeMetadata bool // traces carry the headers of their request
	RateLimit       RateLimit
	SourceMaps      *SourceMaps
	ConsumeTraces   func(context.Context, ptrace.Traces) error // nil: traces are ignored
}

// A Handler serves the path /collect.
type Handler struct {
	cfg     Config
	current atomic.Pointer[handlerState]

	logs, exceptions, measurements, events prometheus.Counter
	outputErrors                           *prometheus.CounterVec
}

type handlerState struct {
	Settings
	limiter *limiter
	cors    *cors.Cors // may be nil
}

// NewHandler returns a Handler that needs an Update before its first request.
func NewHandler(cfg Config) *Handler {
	factory := promauto.With(cfg.Registry)
	newCounter := func(items string) prometheus.Counter {
		return factory.NewCounter(prometheus.CounterOpts{
			Name: "faro_receiver_" + items + "_total",
			Help: "Accepted " + items + ".",
		})
	}

	return &Handler{
		cfg:          cfg,
		logs:         newCounter("logs"),
		exceptions:   newCounter("exceptions"),
		measurements: newCounter("measurements"),
		events:       newCounter("events"),
		outputErrors: factory.NewCounterVec(prometheus.CounterOpts{
			Name: "faro_receiver_exporter_errors_total",
			Help: "Requests that an output did not accept.",
		}, []string{"exporter"}),
	}
}

// Update replaces the settings. An unchanged rate limit keeps its buckets.
func (h *Handler) Update(s Settings) {
	next := &handlerState{Settings: s, limiter: newLimiter(s.RateLimit)}
	if last := h.current.Load(); last != nil && last.RateLimit == s.RateLimit {
		next.limiter = last.limiter
	}
	if len(s.Origins) > 0 { // versions of the SDK differ in their headers
		next.cors = cors.New(cors.Options{
			AllowedOrigins: s.Origins,
			AllowedHeaders: []string{"*"},
			ExposedHeaders: []string{"Retry-After"},
		})
	}
	h.current.Store(next)
}

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s := h.current.Load()
	if r.Method == http.MethodOptions && !s.isOriginAllowed(r) {
		// The browser sends no data after this response, so the loss is visible only here.
		message := fmt.Sprintf("the origin %.100q is not in cors_allowed_origins", r.Header.Get("Origin"))
		h.cfg.Ledger.AddFailed(accounting.Requests, 1, accounting.Failure{Error: message, Status: http.StatusForbidden})
		http.Error(w, message, http.StatusForbidden)
		return
	}

	if s.cors != nil {
		s.cors.HandlerFunc(w, r)
	}
	if r.Method == http.MethodOptions {
		return
	}

	if err := h.acceptRequest(r, s); err != nil {
		listener.RejectRequest(w, err)
		return
	}
	w.WriteHeader(http.StatusAccepted)
	_, _ = io.WriteString(w, "ok")
}

func (s *handlerState) isOriginAllowed(r *http.Request) bool {
	return s.cors != nil && s.cors.OriginAllowed(r)
}

func (h *Handler) acceptRequest(r *http.Request, s *handlerState) error {
	reserved := h.cfg.Memory.ReserveForRequest()
	defer reserved.Release()

	p, err := s.readPayload(r, &reserved)
	if err != nil {
		return err
	}

	if err := h.forwardTraces(r.WithContext(reserved.AllowCopies(r.Context())), s, p.Traces); err != nil {
		return err
	}
	if err := h.forwardLines(r.Context(), s, p); err != nil {
		h.outputErrors.WithLabelValues("logs exporter").Inc()
		return err
	}

	h.cfg.Ledger.AddFailed(accounting.Lines, p.countInvalid(),
		accounting.Failure{Error: "a field of the item has the wrong type", Status: accounting.InvalidInput})
	h.logs.Add(float64(len(p.Logs.valid)))
	h.exceptions.Add(float64(len(p.Exceptions.valid)))
	h.measurements.Add(float64(len(p.Measurements.valid)))
	h.events.Add(float64(len(p.Events.valid)))
	return nil
}

// maxRepeatedBytes bounds the copies of the metadata, which each line of a request repeats.
const maxRepeatedBytes = 32 << 20

// readPayload checks the key first, so that unauthenticated clients cannot use up the rate limit.
func (s *handlerState) readPayload(r *http.Request, reserved *memory.Reservation) (*payload, error) {
	err := listener.CheckKey(r, "X-API-Key", s.APIKey)
	if err == nil && !s.RateLimit.PerApp {
		err = s.limiter.admitRequest("")
	}
	if err != nil {
		return nil, err
	}

	body, err := listener.ReadBody(r, s.MaxBodyBytes, reserved)
	if err != nil {
		return nil, err
	}
	var p payload
	if err := listener.DecodeJSON(body, &p, reserved); err != nil {
		return nil, err
	}

	items := len(p.Logs.valid) + len(p.Exceptions.valid) + len(p.Measurements.valid) + len(p.Events.valid)
	if items*len(p.Meta.buildLine().encodeLogfmt()) > maxRepeatedBytes {
		return nil, listener.RequestErrorf(http.StatusRequestEntityTooLarge,
			"the lines would have more than %d MiB; send smaller batches", maxRepeatedBytes>>20)
	}

	if s.RateLimit.PerApp {
		err = s.limiter.admitRequest(string(p.Meta.App.Name + "\x00" + p.Meta.App.Environment))
	}
	return &p, err
}

// forwardTraces returns only retryable errors, so that invalid spans do not cause the loss of
// lines.
func (h *Handler) forwardTraces(r *http.Request, s *handlerState, encoded []byte) error {
	if s.ConsumeTraces == nil || len(encoded) == 0 || string(encoded) == "null" {
		return nil
	}

	traces, err := otlpjson.Decode(encoded, new(ptrace.JSONUnmarshaler).UnmarshalTraces)
	if partial, ok := errors.AsType[*otlpjson.PartialError](err); ok {
		partial.CountAsFailed(h.cfg.Ledger, accounting.Spans)
	} else if err != nil {
		spans := max(bytes.Count(encoded, []byte(`"spanId"`)), 1)
		h.cfg.Ledger.AddFailed(accounting.Spans, spans,
			accounting.Failure{Error: "the traces are not valid OTLP", Content: err.Error(), Status: accounting.InvalidInput})
		return nil
	}

	ctx := telemetry.WithSender(r.Context())
	if s.IncludeMetadata {
		ctx = client.NewContext(ctx, client.Info{Metadata: client.NewMetadata(r.Header)})
	}
	err = s.ConsumeTraces(ctx, traces)
	if err == nil {
		return nil
	}

	h.outputErrors.WithLabelValues("traces exporter").Inc()
	if consumererror.IsPermanent(err) {
		return nil
	}
	return listener.RequestErrorf(http.StatusServiceUnavailable, "forward spans: %w", err)
}

func (h *Handler) forwardLines(ctx context.Context, s *handlerState, p *payload) error {
	var stacks [][]Frame
	for _, e := range p.Exceptions.valid {
		stacks = append(stacks, e.Stacktrace.Frames)
	}
	ctx = context.WithoutCancel(ctx) // a page that closes does not wait for the response
	s.SourceMaps.ResolveStacks(ctx, string(p.Meta.App.Release), stacks)

	sender := p.Meta.buildLine()
	encode := logLine.encodeLogfmt
	if s.JSON {
		encode = logLine.encodeJSON
	}

	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	return h.cfg.Source.Collect(ctx, func(b *logsource.Batch) error {
		for _, i := range p.listItems() {
			l := append(i.buildLine(), sender...)
			b.SelectStream(l.listLabels(s.Labels)...)
			b.Add(encode(l), time.Time{})
		}
		return nil
	})
}

const forwardTimeout = 15 * time.Second
