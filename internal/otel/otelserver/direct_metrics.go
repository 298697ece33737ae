package otelserver

import (
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/metric"
	semconv "go.opentelemetry.io/otel/semconv/v1.41.0"
	"go.opentelemetry.io/otel/semconv/v1.41.0/httpconv"
)

// requestMetrics records POST requests in the histograms of otelhttp, without the attributes of
// peers. It is safe for concurrent use.
type requestMetrics struct {
	requestSize  httpconv.ServerRequestBodySize
	responseSize httpconv.ServerResponseBodySize
	duration     httpconv.ServerRequestDuration

	mu      sync.Mutex
	options map[requestClass][]metric.RecordOption
}

// A requestClass has the properties of a request that become attributes. Each has few values.
type requestClass struct {
	protocol string
	pattern  string
	status   int
	isTLS    bool
}

// An exchange is the result of a request.
type exchange struct {
	status                      int
	requestBytes, responseBytes int64
	duration                    time.Duration
}

// newRequestMetrics must be called after otelhttp has created its histograms with the provider,
// which then returns the same ones, with their buckets.
func newRequestMetrics(provider metric.MeterProvider) (*requestMetrics, error) {
	meter := provider.Meter(otelhttp.ScopeName, metric.WithInstrumentationVersion(otelhttp.Version))
	m := &requestMetrics{options: map[requestClass][]metric.RecordOption{}}

	var errs [3]error
	m.requestSize, errs[0] = httpconv.NewServerRequestBodySize(meter)
	m.responseSize, errs[1] = httpconv.NewServerResponseBodySize(meter)
	m.duration, errs[2] = httpconv.NewServerRequestDuration(meter)
	return m, errors.Join(errs[:]...)
}

func (m *requestMetrics) record(r *http.Request, e exchange) {
	options := m.loadOptions(requestClass{protocol: r.Proto, pattern: r.Pattern, status: e.status, isTLS: r.TLS != nil})

	ctx := r.Context()
	m.requestSize.Inst().Record(ctx, e.requestBytes, options...)
	m.responseSize.Inst().Record(ctx, e.responseBytes, options...)
	m.duration.Inst().Record(ctx, e.duration.Seconds(), options...)
}

func (m *requestMetrics) loadOptions(c requestClass) []metric.RecordOption {
	m.mu.Lock()
	defer m.mu.Unlock()

	options, ok := m.options[c]
	if !ok {
		options = []metric.RecordOption{metric.WithAttributes(c.listAttributes()...)}
		m.options[c] = options
	}
	return options
}

func (c requestClass) listAttributes() []attribute.KeyValue {
	scheme := "http"
	if c.isTLS {
		scheme = "https"
	}

	list := []attribute.KeyValue{
		semconv.HTTPRequestMethodPost,
		semconv.HTTPResponseStatusCode(c.status),
		semconv.NetworkProtocolName("http"),
		semconv.NetworkProtocolVersion(strings.TrimPrefix(c.protocol, "HTTP/")),
		semconv.URLScheme(scheme),
	}
	if i := strings.IndexByte(c.pattern, '/'); i >= 0 {
		list = append(list, semconv.HTTPRoute(c.pattern[i:]))
	}
	return list
}
