// Package ownership drives the handover of items between nodes: targets, profile baselines, logs
// and tasks. A handover.Custody is the state machine of one item. A Driver connects the custodies
// of one engine to the View and to the messages of other nodes. It reads no clock and starts no
// goroutine.
//
//	schedule.Round ─► metrics/scrape, profiles/scrape ─► Driver ─► messages
//	View ─► Table ─► Start and Stop for logs/kubepods, cluster/singleton
//	          └──────────────────────────────────────────► Driver ─► messages
//
// Engines with slots call the Driver for each slot that is due or lost. Engines that own items
// continuously use a Table, which derives these calls from the View: it starts and stops work at
// the View's effective times, and sends checkpoints to each item's successor. The rules are the same:
//
//   - A new owner waits for the state of the former owner, until a timeout or until that node
//     is unreachable.
//   - A state that arrives for an item that has moved again is forwarded, at most
//     handover.MaxHops times.
//   - A node that stops sends each state to the next owner.
//   - Below the quorum no item has an owner. Tables then pass their states on as checkpoints, so
//     that the next owners have them (pause.go).
//
// Any message may be lost, late or duplicated.
//
// Invariant: a Driver or Table is used by one goroutine at a time, and calls the functions of its
// engine in that goroutine.
// Invariant: a Driver stores no data about an item that is not moving.
// Invariant: a Table starts an item only after its previous run on this node has stopped.
package ownership
