// Package receive accepts pushed metrics: it serves remote write requests, versions 1.0 and 2.0,
// and appends their samples to a sink.
//
//	request ─► bounds ─► snappy ─► protobuf ─► series ─► handles ─► sink ─► flush ─► 204
//
// A request is acknowledged only after the sink has committed it, so acknowledged data survives a
// crash of the process. If the sink fails, the status is 503 and the sender retries; parts that
// were already accepted then arrive twice. A malformed request gets status 400: its valid series
// are still accepted, and the response names the invalid ones.
//
// Handles are cached between requests, so the labels of a series are decoded for each request, but
// the rules are applied only once. Idle series are evicted and released.
//
// Order: the samples of a series stay in the order in which they came. The
// series are spread over a fixed number of lanes by their labels, each with a
// batch key of its own, so that one busy sender can be delivered in parallel.
//
// Invariant: regardless of its content, a request allocates at most a constant multiple of the
// configured limits.
//
// Invariant: each hold on a handle is in the cache or pinned by a request, and is released when
// neither is the case.
package receive
