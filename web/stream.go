package web

import (
	"io"
	"net/http"
	"strings"
	"time"
)

// delimiter ends each item of a stream.
const delimiter = "|;|"

// escapeDelimiter returns text without anything that would end the item early. Label
// values and JSON are quoted, and between quotes the escape means the same
// character. It also stands for a "|;" that would end with the delimiter behind it.
func escapeDelimiter(text string) string { return strings.ReplaceAll(text, "|;", `\u007c;`) }

// An itemStream is an answer that goes on until the client has had enough, or the
// server ends.
type itemStream struct {
	w       http.ResponseWriter
	control *http.ResponseController
	err     error // of the first write that failed
}

// newStream begins an answer: its head is sent at once.
func newStream(w http.ResponseWriter) *itemStream {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("X-Accel-Buffering", "no") // proxies are to pass it on as it comes
	s := &itemStream{w: w, control: http.NewResponseController(w)}
	s.flush()
	return s
}

// writeItem writes one item.
func (s *itemStream) writeItem(text string) {
	if s.err == nil {
		_, s.err = io.WriteString(s.w, escapeDelimiter(text)+delimiter)
	}
}

// flush sends what was written.
func (s *itemStream) flush() {
	if s.err == nil {
		s.err = s.control.Flush()
	}
}

// streamEvery calls f at each interval, sending what it has written, until the client
// goes, the server ends or f returns false.
func (s *Server) streamEvery(interval time.Duration, w http.ResponseWriter, r *http.Request, f func(*itemStream) bool) {
	out := newStream(w)
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for out.err == nil {
		select {
		case <-tick.C:
		case <-r.Context().Done():
			return
		case <-s.shutdown:
			return
		}
		more := f(out)
		out.flush()
		if !more {
			return
		}
	}
}
