// Package owner computes which node scrapes which target, and when. It defines the keys of targets,
// the slots of their schedules, and the View that names the owner of a key at a time. It does not
// read a clock, start goroutines or perform I/O.
//
// # Keys and slots
//
// The key of a target is a hash of its labels without __meta_* (TargetKey). Targets with equal keys
// are one target. A target is scraped at its slots, the instants
//
//	t = k·interval + phase
//
// on the wall clock, where phase depends only on the target's key. A target's schedule is therefore
// the same on every machine, and a new owner continues where the previous one stopped. No node
// stores an assignment of targets: a target moves when another node owns its next slot.
//
// The owner is derived from a second key, a hash of the labels that make up the URL (FetchKey).
// Nodes that discover different labels for a target thus agree on its owner without a message.
// Exchanging keys after each change would be too slow: in a simulation it left gaps of over two
// intervals. While a node without fetch keys serves, View.Locate uses the first key.
//
// The phase depends on the first key because peers of 0.6.0 use it. A phase by URL would shift every
// slot at an upgrade, and a rollback could not be smoothed within the lead of a planned change.
// Instead, cluster/schedule shifts the slots gradually when labels change.
//
// The prometheus.operator components relabel their targets first, so their key is a hash of the URL
// and the final labels (FinalKey). Alloy identifies such targets by their discovered labels
// (DiscoveredKey), so View.Locate uses that key while an Alloy node serves.
//
// # Ring
//
// Each node has 512 tokens, computed from its name as in Alloy. View.Owner walks from the key to
// the first member that serves at the slot's time. When a node joins or leaves, only its own keys
// move. A member has the effective times of its join and its leave, so at these instants the slots
// change owners in all Views, without any message about targets.
//
// # Loans
//
// A Loan is an additional token that a member holds between two effective times, so that load can
// move in small amounts. cluster/balance plans the loans, and cluster/member/roster distributes them.
//
// # Locality
//
// A Locator has a target's keys, zone and host. With a Locality, View.OwnerOf first looks for a member
// on that host, and then walks the ring, skipping the tokens of other zones. A loan belongs to one
// zone but its holder may be anywhere, so loans also move a zone's excess load. With shared
// discovery, the key of a pod's targets is the name of its host.
//
// Each of these rules applies only while all serving members announce it. Sharing depends on the
// configuration, so a member announces its start and end with effective times (Member.Sharing).
//
// Invariant: keys equal Grafana Alloy's (XXH64 with seed 0), so that divvy and Alloy nodes agree on
// every owner. The exceptions are FinalKey and FetchKey, which are used only while no Alloy node
// participates (see Locate).
package owner
