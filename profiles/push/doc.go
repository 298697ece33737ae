// Package push sends profiles to servers that implement the Pyroscope push API, and keeps them on
// disk until they are delivered.
//
// The queue stores the wire format. Append encodes each profile directly as a request body and
// writes it to the queue of every endpoint; once it returns, the profile survives a crash of the
// process. Senders read the queue and advance its cursor when the server has responded.
//
//	Append ─► encode ─► queue.Queue ─► dispatch ─► lanes ─► HTTP
//
// Each request carries one profile. If the server rejected one of several, all would have to be
// resent, and the accepted ones would count twice. The series determines the lane, so that its
// profiles stay in order; a lane has one request in flight at a time.
//
// The response determines the outcome (see classifyReply). If there is no response, or the error
// concerns the route, the credentials or a rate limit, profiles wait on disk indefinitely. If the
// profile may have caused the error, it is dropped after max_backoff_retries.
//
// Profiles are delivered at least once: requests that were in flight when the process was killed,
// or were acknowledged in the second before, are resent. A resent profile is byte-identical,
// including its ID and timestamps.
//
// Invariant: a profile that Append has accepted is dropped only because of the server's response or
// the size limit of the queue, and is always counted.
//
// Invariant: each endpoint holds at most maxFlight bytes of its backlog, or a single profile, in
// memory.
//
// Limitations: external labels are fixed when a profile is appended. The queue is limited by size,
// so profiles are not dropped by age.
package push
