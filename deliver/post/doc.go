// Package post sends requests over HTTP/1.1, with or without TLS, from the calling
// goroutine.
//
// net/http passes each request to a writer goroutine and each response to a reader goroutine, and
// copies the body through a buffer. A remote write sender has one request at a time and waits for
// the response, so it can do the I/O itself: one system call for head and body, and one for the
// response.
//
//	Post ─► idle connection, or dial ─► write head and body ─► read the response
//	                                          │                    │
//	                                          └ socket full:       └ no data yet:
//	                                            the runtime's poller waits
//
// On Linux the system calls bypass the scheduler, as in metrics/scrape/fetch and for the same
// reason: they never block, and each would wake the runtime's monitor thread.
//
// The package is for addresses that are known in advance and need only a fixed head: no proxy, no
// redirects, no HTTP/2. A response that plainhttp does not support yields ErrUnusual, and the
// caller uses net/http from then on. The caller repeats the request only after a redirect, a
// response that cannot be parsed, or a rejection of HTTP/1.1.
//
// Invariant: a connection has one request at a time, and is kept only if its response was read to
// the exact end.
//
// Invariant: Post repeats a request at most once, and only if its connection was reused and no byte
// of a response has arrived.
//
// Invariant: no goroutine outlives Post, and no connection is kept after Close.
package post
