package supervise

import (
	"log/slog"
	"net/http"
)

// This file logs the panics of HTTP handlers with their origin. The net/http server recovers
// from them, but reports them at most to a debug log.

// LogHandlerPanics wraps next so that each panic is logged in one line. The server still closes the connection.
func LogHandlerPanics(next http.Handler, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			recovered := recover()
			switch recovered {
			case nil:
				return
			case http.ErrAbortHandler: // a deliberate abort
			default:
				p := NewPanic(recovered)
				log.Error("BUG: a request could not be answered; please report this",
					"method", r.Method, "path", r.URL.Path, "panic", p.Value, "at", p.Origin, "stack", p.Stack)
			}
			panic(http.ErrAbortHandler)
		}()

		next.ServeHTTP(w, r)
	})
}
