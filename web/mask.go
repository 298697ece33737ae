package web

import (
	"bytes"
	"net/http"
	"strings"

	"github.com/divvy-collector/divvy/telemetry/redact"
)

// maskSecrets wraps h to mask the secrets of the configuration in text responses. Compression must
// be applied outside it.
func (s *Server) maskSecrets(h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		m := &maskingWriter{ResponseWriter: w, secrets: s.cfg.Secrets}
		h(m, r)
		_ = m.writePending() // an error means that the client has disconnected
	}
}

// A maskingWriter collects text until a flush, so that no secret is split between two writes.
type maskingWriter struct {
	http.ResponseWriter
	secrets *redact.Set
	pending bytes.Buffer
}

// isText reports whether the response may have values of the configuration. Scripts, styles and
// images have none.
func (m *maskingWriter) isText() bool {
	kind, _, _ := strings.Cut(m.Header().Get("Content-Type"), ";")
	switch kind {
	case "", "text/html", "text/plain", "application/json":
		return true
	}
	return false
}

func (m *maskingWriter) WriteHeader(code int) {
	if m.isText() {
		m.Header().Del("Content-Length")
	}
	m.ResponseWriter.WriteHeader(code)
}

func (m *maskingWriter) Write(b []byte) (int, error) {
	if !m.isText() {
		return m.ResponseWriter.Write(b)
	}
	m.Header().Del("Content-Length")
	return m.pending.Write(b)
}

func (m *maskingWriter) writePending() (err error) {
	if m.pending.Len() > 0 {
		_, err = m.ResponseWriter.Write(m.secrets.Mask(m.pending.Bytes()))
		m.pending.Reset()
	}
	return err
}

// FlushError is called by http.ResponseController.
func (m *maskingWriter) FlushError() error {
	if err := m.writePending(); err != nil {
		return err
	}
	return http.NewResponseController(m.ResponseWriter).Flush()
}

// Unwrap is called by http.ResponseController.
func (m *maskingWriter) Unwrap() http.ResponseWriter { return m.ResponseWriter }
