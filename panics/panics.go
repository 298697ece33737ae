// Package panics names the place at which a handler of HTTP requests panics. The server of
// net/http goes on after that, and tells a debug log at most.
package panics

import (
	"log/slog"
	"net/http"

	"github.com/divvy-collector/divvy/internal/supervise"
)

// Log returns next, whose panics leave a line in the log. The connection is closed as without it.
func Log(next http.Handler, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() {
			recovered := recover()
			switch recovered {
			case nil:
				return
			case http.ErrAbortHandler: // it means to
			default:
				p := supervise.NewPanic(recovered)
				log.Error("BUG: a request could not be answered; please report this", "method", r.Method, "path", r.URL.Path, "panic", p.Value, "at", p.Origin, "stack", p.Stack)
			}
			panic(http.ErrAbortHandler)
		}()
		next.ServeHTTP(w, r)
	})
}
