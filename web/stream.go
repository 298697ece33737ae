package web

import (
	"io"
	"net/http"
	"strings"
	"time"
)

// delimiter ends each item of a stream.
const delimiter = "|;|"

// escapeDelimiter escapes any text that would end an item early. Label values and JSON are quoted,
// and within quotes the escape denotes the same character. It matches "|;", which at the end of an
// item would combine with the following delimiter.
func escapeDelimiter(text string) string { return strings.ReplaceAll(text, "|;", `\u007c;`) }

// An itemStream is a response that continues until the client disconnects or the server stops.
type itemStream struct {
	w       http.ResponseWriter
	control *http.ResponseController
	err     error // the first write error
}

// newStream starts a response and sends its header immediately.
func newStream(w http.ResponseWriter) *itemStream {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("X-Accel-Buffering", "no") // disables buffering in proxies

	s := &itemStream{w: w, control: http.NewResponseController(w)}
	s.flush()
	return s
}

func (s *itemStream) writeItem(text string) {
	if s.err == nil {
		_, s.err = io.WriteString(s.w, escapeDelimiter(text)+delimiter)
	}
}

func (s *itemStream) flush() {
	if s.err == nil {
		s.err = s.control.Flush()
	}
}

// streamEvery calls f at each interval and flushes its output, until the client disconnects, the
// server stops or f returns false.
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
