package fetch

import "github.com/divvy-collector/divvy/base/http1"

// ErrUnusual is returned for a connection, request or response that this package does not support.
// It may still work with net/http.
var ErrUnusual = http1.ErrUnusual

// A responseHead holds the parsed status line and headers of a response.
type responseHead struct {
	http1.Head
	encoding    Encoding
	contentType string
}

// parseHead parses the head of a response. n is its length including the empty line, or 0 if b is
// incomplete. expectedType saves an allocation if it equals the content type.
func parseHead(b []byte, expectedType string) (h responseHead, n int, err error) {
	h.Head, n, err = http1.ParseHead(b, func(name, val []byte) {
		switch {
		case http1.Is(name, "Content-Encoding"):
			h.encoding = EncodingOf(string(val))
		case http1.Is(name, "Content-Type"):
			h.contentType = expectedType
			if expectedType != string(val) {
				h.contentType = string(val)
			}
		}
	})
	return h, n, err
}

// isOK reports whether the status is 200.
func (h *responseHead) isOK() bool { return h.Status == "" }
