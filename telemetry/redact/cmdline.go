package redact

import (
	"io"
	"net/http"
	"os"
	"strings"
)

// ServeCmdline is like Cmdline of net/http/pprof, but masks the arguments that may hold a secret.
func ServeCmdline(w http.ResponseWriter, _ *http.Request) {
	args := make([]string, len(os.Args))
	for i, arg := range os.Args {
		args[i] = maskArgument(arg)
	}

	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = io.WriteString(w, strings.Join(args, "\x00")) // an error means that the client has disconnected
}

// maskArgument masks a value with settings, as of --set or --config=yaml:, and a URL with a login or a query.
func maskArgument(arg string) string {
	value := arg
	if strings.HasPrefix(arg, "-") {
		_, value, _ = strings.Cut(arg, "=")
	}

	if strings.ContainsAny(value, "=@") || strings.HasPrefix(value, "yaml:") {
		return strings.TrimSuffix(arg, value) + mask
	}
	return arg
}
