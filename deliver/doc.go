// Package deliver brings what is on disk to a receiver, whatever the signal: it is
// the one engine under metrics, profiles, logs and OTLP.
//
//	records ─► queue.Log ─► dispatch ─► lanes ─► Signal.Post ─► what the answer means
//	                                                 taken      acknowledge
//	                                                 failed     wait, send again
//	                                                 refused    search: send it in parts
//	                                                 too large  send less, remember how much
//
// The law: every item that the receiver would take if it came alone and in order
// arrives, whatever else is refused, lost, repeated or restarted around it. What is
// given up is what was refused, counted by reason, and its series is named in the
// log of the process once.
//
// A request is a list of records that were sealed on disk. The Signal posts them
// and says what the answer means; the Endpoint waits, repeats, takes apart,
// remembers and acknowledges. Where a request is refused, a search finds out which
// pieces are meant. Series that are refused again and again, or that make the
// receiver fail, are set apart: they have a log of their own, and are asked for
// again now and then, while the others go on.
//
// The new samples of series with a second writer are sent ahead of the rejected ones: for whole
// targets in conflicts_send.go, and for single series in conflicts_series.go and
// conflicts_examine.go.
//
// Barriers hold records back for other queues (gate.go), and Export moves them to another node.
//
// An endpoint lives as New ─► Open ─► Run … Drain ─► Close. Everything in this
// package but dispatch, the senders and the series that are set apart runs in the
// goroutine of its caller.
//
// Delivery is at least once: what was on its way when the process was killed is
// sent again.
//
// Invariant: the pieces of a series are sent in order, one request at a time.
// Invariant: a piece is given up only if the receiver refused it, alone or together
// with others of which it refused as much as surely says; together with
// its group, while that has a second writer; by Settings.MaxAge; or by the cap of a log.
// Invariant: a receiver that takes nothing is sent one request after each pause.
//
// Limitations: series that were sent together and are out of order up to one moment
// are taken to have that moment in common (see search). Of a series that somebody else
// writes, too, samples may be lost around the moment when the other one stops. Other series
// that are set apart wait for up to a minute after the receiver would accept them again.
package deliver
