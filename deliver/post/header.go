package post

import (
	"net/http"
)

// transportHeaders have a meaning for the connection.
var transportHeaders = map[string]bool{
	"Host":              true,
	"Transfer-Encoding": true,
	"Trailer":           true,
	"Te":                true,
	"Upgrade":           true,
	"Expect":            true,
	"Keep-Alive":        true,
	"Proxy-Connection":  true,
	"Accept-Encoding":   true,
}

// Sends reports whether a Client can send these headers: none has a meaning for the
// connection.
func Sends(headers map[string]string) bool {
	for name := range headers {
		if transportHeaders[http.CanonicalHeaderKey(name)] {
			return false
		}
	}
	return true
}
