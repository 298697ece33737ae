package otelserver

import (
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"go.opentelemetry.io/collector/client"
	"go.opentelemetry.io/collector/config/confighttp"
)

// needsMiddleware reports whether cfg makes the collector's middleware act on uncompressed requests.
// ToServer must have set the defaults of cfg.
func needsMiddleware(cfg *confighttp.ServerConfig) bool {
	checksRequests := cfg.Auth.HasValue() || len(cfg.Middlewares) > 0 || !slices.Contains(cfg.CompressionAlgorithms, "")
	hasCORS := cfg.CORS.HasValue() && len(cfg.CORS.Get().AllowedOrigins) > 0
	usesHeaders := hasCORS || len(cfg.ResponseHeaders) > 0 || cfg.IncludeMetadata
	return checksRequests || usesHeaders
}

// A directHandler serves uncompressed POST requests, as SDKs send them, without the collector's
// middleware, which spends more on a span and on attributes than net/http on parsing the request.
//
// Invariant: the response, the client.Info and the metrics are those of the middleware.
type directHandler struct {
	handler    http.Handler
	middleware http.Handler // ends in handler
	metrics    *requestMetrics
}

func (h *directHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodPost || r.Header.Get("Content-Encoding") != "" {
		h.middleware.ServeHTTP(w, r)
		return
	}

	start := time.Now()
	r = r.WithContext(client.NewContext(r.Context(), describeClient(r)))
	body := &countingBody{ReadCloser: r.Body}
	r.Body = body

	response := &countingWriter{ResponseWriter: w}
	h.handler.ServeHTTP(response, r)

	h.metrics.record(r, exchange{
		status:        max(response.status, http.StatusOK),
		requestBytes:  body.bytes,
		responseBytes: response.bytes,
		duration:      time.Since(start),
	})
}

// describeClient returns the sender's address, by which processors find its pod.
func describeClient(r *http.Request) client.Info {
	info := client.FromContext(r.Context())
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	if ip := net.ParseIP(host); ip != nil {
		info.Addr = &net.IPAddr{IP: ip}
	}
	return info
}

type countingBody struct {
	io.ReadCloser
	bytes int64
}

func (b *countingBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.bytes += int64(n)
	return n, err
}

type countingWriter struct {
	http.ResponseWriter
	status int // 0: the handler has not set one
	bytes  int64
}

func (w *countingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *countingWriter) WriteHeader(status int) {
	if w.status < http.StatusOK {
		w.status = status
	}
	w.ResponseWriter.WriteHeader(status)
}

func (w *countingWriter) Write(p []byte) (int, error) {
	if w.status < http.StatusOK {
		w.WriteHeader(http.StatusOK)
	}

	n, err := w.ResponseWriter.Write(p)
	w.bytes += int64(n)
	return n, err
}
