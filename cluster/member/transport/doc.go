// Package transport carries memberlist's packets and streams over HTTP/2 on a node's regular listener.
// It implements the protocol of Grafana Alloy's cluster library, so divvy and Alloy nodes can
// gossip with each other.
//
// Two routes below BasePath accept POST requests over HTTP/2 with the content type ContentType:
//
//	message   body: frames, each one packet; responds when all are queued
//	stream    bodies in both directions: frames whose payloads, one after
//	          the other, are the bytes of a connection; responds at once
//
// A rejected request gets one of these statuses: 505 over HTTP/1; 400 for a wrong content type or a
// malformed frame; 503 after Shutdown, while the gate is closed, or if too many streams are open in
// total; 429 if one address has or opens too many.
//
// Packets are best effort. Each peer has its own bounded queue and its own worker, which exits when
// the queue is empty, so an unresponsive peer does not delay the others. A full queue drops its
// oldest packet. Incoming packets are queued by address in the same way, so a flooding sender loses
// only its own packets. Packets and streams use different connections, so that a probe over a
// stream works while the packet connection is stuck.
//
// The gate fences a node off: while it is closed, no traffic passes in either direction.
//
// Invariant: every packet is counted once, as delivered or as failed.
// Invariant: when SetGate(true) or Shutdown returns, no earlier packet, stream I/O or goroutine is
// in progress on this node.
// Invariant: memory is reserved for bytes that have arrived, never for the length in a header.
//
// New starts no goroutine. A Transport lives until memberlist calls Shutdown. The package does not
// authenticate peers; the listener's TLS or a wrapper of Handler must do that.
package transport
