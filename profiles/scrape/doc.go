// Package scrape fetches profiles from targets at their slots and appends them to a sink.
//
//	schedule.Clock ─► serve ─► fetch ──────► check ─────────► Sink.Append
//	  (slots)        (one goroutine per      (one per processor)
//	                  profile in flight)  └► delta, by a baseline ┘
//
// A target has one key and one schedule. At each slot, every profile type is fetched with a
// separate request, so that a slow or failing type does not affect the others. There is one key
// because nodes running other software use it to choose a single owner for all profiles of a
// target, and one schedule because the phase derives from the key. The load stays even: the phases
// of targets are spread over the interval, and a slot is only a few requests.
//
// A timed profile, such as a CPU profile, is requested with seconds=N at its slot and by default
// ends a second before the next slot. If it starts late it is shortened, because the target would
// reject a second profile that overlaps it. The node that started a profile finishes it even if the
// target has moved; the next slot belongs to the new owner.
//
// Memory, mutex and block profiles are cumulative since the start of the process. A server expects
// the increase since the previous profile, so this package computes that delta unless the target
// does. This requires the baseline of the previous profile (see package wire), which only one node
// holds:
//
//	old owner: slot k-1 ─ baseline ─┐ sent over the cluster port at the first slot that has moved
//	new owner:                      └─► slot k, waits for it ─► delta of k, counted once
//
// Only the holder of the baseline may compute the next delta. A node that hands the baseline over
// discards any profile in flight, because the new owner's delta covers it. After a crash there is
// no baseline: the first profile becomes the baseline and yields no delta, and the next delta has a
// comment with the time when counting started.
//
// Invariant: a target has at most one request per profile type in flight. A slot that finds it busy
// waits, and is skipped and counted if the wait is too long.
//
// Invariant: the increase between two profiles is in one delta, or in none if a node crashed or a
// message was lost; never in two.
//
// Invariant: a profile that is malformed, truncated or too large when decompressed is an error of
// its target, and is never forwarded.
//
// Invariant: in a cluster, a profile that ends more than baselineTimeout plus overdueGrace after
// its timeout is discarded if another node may have taken over, because this process must have been paused.
//
// Invariant: when Run returns, all goroutines of the pool have exited.
package scrape
