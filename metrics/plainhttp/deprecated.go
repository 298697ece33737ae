// Package plainhttp parses plain HTTP/1.1 responses.
//
// Deprecated: use [github.com/divvy-collector/divvy/plainhttp].
package plainhttp

import "github.com/divvy-collector/divvy/plainhttp"

// Chunked is the length of a response with a chunked body.
//
// Deprecated: use [plainhttp.Chunked].
const Chunked = plainhttp.Chunked

// ErrUnusual reports a response that must be read with net/http.
//
// Deprecated: use [plainhttp.ErrUnusual].
var ErrUnusual = plainhttp.ErrUnusual

// Chunks decodes a chunked body.
//
// Deprecated: use [plainhttp.Chunks].
type Chunks = plainhttp.Chunks

// A Head holds the status and the body length of a response.
//
// Deprecated: use [plainhttp.Head].
type Head = plainhttp.Head

// Is reports whether b equals s, ignoring case.
//
// Deprecated: use [plainhttp.Is].
func Is(b []byte, s string) bool { return plainhttp.Is(b, s) }

// ParseHead parses the status line and the header fields at the start of b.
//
// Deprecated: use [plainhttp.ParseHead].
func ParseHead(b []byte, see func(name, val []byte)) (h Head, n int, err error) {
	return plainhttp.ParseHead(b, see)
}
