// Package http1 has the parts that divvy's HTTP/1.1 clients share: the TLS handshake, and a parser for
// the subset that ordinary responses use. That is a status line, header fields, and a body that has a
// Content-Length or is chunked.
//
// It is for clients that read a response into their own buffer. Both the head and the chunks may be
// incomplete, and are parsed without unnecessary copies.
//
//	| HTTP/1.1 200 OK | fields | empty line | body |
//	└── ParseHead ────────────────────────┘ └ Chunks.Decode, or Head.Length bytes
//
// net/http parses every accepted response identically, but the converse is not a goal. HTTP/1.0,
// informational responses, redirects, bodies without a length, trailers, chunk extensions and
// ambiguous input yield ErrUnusual. The caller then passes the response to ReadFinalResponse, which
// uses net/http.
//
// Invariant: ParseHead and Chunks do no I/O, keep no buffer, and allocate only for strings that the
// caller needs.
//
// It is not a client; metrics/scrape/fetch and deliver/post are.
package http1
