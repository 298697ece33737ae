// Package member maintains this node's membership in the cluster and publishes the latest
// owner.View.
//
// It performs the I/O for package roster, which makes the decisions. memberlist finds peers, with
// package transport as its transport. Package alloystate implements the protocol of foreign nodes, which run
// other software such as Grafana Alloy. In addition to the gossip, divvy nodes communicate
// directly:
//
//	messages   POST /api/v1/divvy/letter: changes that need an acknowledgement,
//	           exchanges of all entries, and indirect probes of suspects
//	lifelines  POST /api/v1/divvy/lifeline: a stream of pulses that stays open;
//	           its end and a refused redial show within a second that a process
//	           is gone, its silence shows within three that a host is
//
// The gossip always probes with the timings of Grafana Alloy. Faster ones would declare healthy
// Alloy nodes dead, which may not respond for five seconds, and memberlist cannot change its
// timings while it runs. divvy nodes do not depend on them, because they detect each other's
// failures through lifelines.
//
// A starting node looks for a participant at some of its join addresses, then at the others, and
// then at the peers that its previous run stored. If no peer accepts it, it retries for three
// seconds, because the peers may be restarting too.
//
// A node detects its own pauses, such as SIGSTOP. It acts only while it holds a schedule.Lease,
// which Run renews four times a second. After a pause it withdraws, announces until when it had
// scraped, and joins again.
//
// The work is limited so that it cannot overload a cluster:
//
//   - A node does not repeat a message that is still in flight.
//   - Pulses are aligned to the wall clock, so a node wakes once for all of them.
//   - Beyond 16 nodes, a node builds one View for all events within 50 ms, and gossips the ckit
//     states only while the cluster has a foreign node.
//
// The life cycle of a Node:
//
//	Open ─► Run … Ready … Leave ─► Run is cancelled ─► Close
//
// Peers authenticate with a certificate (Config.PeerCAs) or a secret (Config.Secret). The secret also
// encrypts all messages. With neither, every client that reaches the listener is trusted, so the
// caller must listen on loopback.
//
// Invariant: the roster and the ckit states are accessed only with their mutex held, and no message
// is sent while it is held.
//
// Invariant: memberlist callbacks only record events. The resulting work is done by Run's
// goroutines, which are joined when Run returns.
//
// Invariant: a node whose loop is late, because the process was paused or starved, neither sends
// nor accepts membership messages until it has noticed the pause (Config.Stall).
//
// Invariant: a node whose name belongs to another process serves no slots and does not gossip,
// because its messages would be attributed to that process.
package member
