// Package fetch gets pages over HTTP/1.1, with or without TLS, for thousands of
// targets with one goroutine.
//
// net/http keeps two goroutines and two buffers per connection, and wakes four goroutines per
// response. Scraping needs none of that: a Loop keeps a bare file descriptor per idle connection,
// writes the requests of a tick one after another, waits for all responses at once, and reads each
// directly into the buffer from which it is parsed.
//
//	Get ─► queue ─► request written ─► response read ─► Done
//	         └ no idle connection: dial and handshake, in a goroutine
//
// The Loop implements the subset of HTTP/1.1 that exporters use: responses with a Content-Length or
// chunked encoding. Other responses, such as HTTP/1.0, are read by a separate goroutine. A
// redirect, a rejection of HTTP/1.1 or an unreadable response yields ErrUnusual, and the caller
// repeats the request with net/http.
//
// Reads and writes never block, so they bypass the scheduler (syscall.RawSyscall). Otherwise each
// would wake the runtime's monitor thread, which then polls for a millisecond and costs more than
// the scrape.
//
// Invariant: Done is called once per Get, by a goroutine of the Loop, at the latest shortly after
// the deadline; the callee owns the page until it calls PagePool.Discard.
//
// Invariant: a connection is idle, or has exactly one request in flight.
//
// Invariant: a connection whose response was not read to its exact end is closed.
//
// Invariant: a request is retried at most once, and only if its connection was reused and no byte
// of a response has arrived.
//
// Invariant: after Close no goroutine is running and no descriptor is open.
//
// The Loop requires epoll (Linux). On other systems Get yields ErrUnusual, and the caller uses
// net/http.
package fetch
