package adapter

import (
	"io"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// ServerMetrics holds the metrics of a component's server.
type ServerMetrics struct {
	routes   map[string]string // value of the route label, by path
	duration *prometheus.HistogramVec
	received *prometheus.HistogramVec
	sent     *prometheus.HistogramVec
	open     prometheus.Gauge
	limit    prometheus.Gauge
}

// bodyBuckets are bounds for sizes of bodies, in bytes.
var bodyBuckets = []float64{1 << 10, 16 << 10, 64 << 10, 256 << 10, 1 << 20, 4 << 20, 16 << 20}

// NewServerMetrics returns registered metrics whose names begin with prefix. routes
// has the value of the label route for each path; other paths are one route.
func NewServerMetrics(reg prometheus.Registerer, prefix string, routes map[string]string) (*ServerMetrics, error) {
	byRoute := []string{"method", "route"}
	m := &ServerMetrics{
		routes: routes,
		duration: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: prefix + "_request_duration_seconds",
			Help: "Time (in seconds) spent serving HTTP requests.",
		}, []string{"method", "route", "status_code", "ws"}),
		received: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    prefix + "_request_message_bytes",
			Help:    "Size (in bytes) of messages received in the request.",
			Buckets: bodyBuckets,
		}, byRoute),
		sent: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    prefix + "_response_message_bytes",
			Help:    "Size (in bytes) of messages sent in response.",
			Buckets: bodyBuckets,
		}, byRoute),
		open: prometheus.NewGauge(prometheus.GaugeOpts{
			Name:        prefix + "_tcp_connections",
			Help:        "Current number of accepted TCP connections.",
			ConstLabels: prometheus.Labels{"protocol": "http"},
		}),
		limit: prometheus.NewGauge(prometheus.GaugeOpts{
			Name:        prefix + "_tcp_connections_limit",
			Help:        "The maximum number of TCP connections that can be accepted (0 means the default of 10,000).",
			ConstLabels: prometheus.Labels{"protocol": "http"},
		}),
	}

	for _, c := range []prometheus.Collector{m.duration, m.received, m.sent, m.open, m.limit} {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// trackConnection counts the connections that are open.
func (m *ServerMetrics) trackConnection(_ net.Conn, s http.ConnState) {
	switch s {
	case http.StateNew:
		m.open.Inc()
	case http.StateClosed, http.StateHijacked:
		m.open.Dec()
	}
}

// instrumentHandler measures the requests that next serves.
func (m *ServerMetrics) instrumentHandler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		begin := time.Now()
		body := &countingBody{ReadCloser: req.Body}
		req.Body = body
		out := &countingWriter{ResponseWriter: w, status: http.StatusOK}

		next.ServeHTTP(out, req)

		method := methodLabel(req.Method)
		route := m.routes[req.URL.Path]
		if route == "" {
			route = "other"
		}

		m.duration.WithLabelValues(method, route, strconv.Itoa(out.status), "false").
			Observe(time.Since(begin).Seconds())
		m.received.WithLabelValues(method, route).Observe(float64(body.bytes))
		m.sent.WithLabelValues(method, route).Observe(float64(out.bytes))
	})
}

// methodLabel keeps clients from making up label values.
func methodLabel(method string) string {
	switch method {
	case http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut,
		http.MethodDelete, http.MethodOptions, http.MethodPatch:
		return method
	}
	return "other"
}

// A countingBody counts the bytes read from a request body.
type countingBody struct {
	io.ReadCloser
	bytes int
}

// Read implements io.Reader.
func (b *countingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.bytes += n
	return n, err
}

// A countingWriter records the size and status of a response.
type countingWriter struct {
	http.ResponseWriter
	status, bytes int
}

// Unwrap returns the underlying writer, for http.ResponseController.
func (w *countingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// WriteHeader keeps the status.
func (w *countingWriter) WriteHeader(status int) {
	w.status = status
	w.ResponseWriter.WriteHeader(status)
}

// Write implements io.Writer.
func (w *countingWriter) Write(p []byte) (int, error) {
	n, err := w.ResponseWriter.Write(p)
	w.bytes += n
	return n, err
}
