// Package simulate predicts the effect of membership changes on targets. It applies a list of
// events to a list of nodes and targets, with the same placement algorithm and effective times as a
// real cluster.
//
//	join d      d announces that it starts to serve after the lead time; its share moves
//	leave a     a announces that it stops serving after the lead time; its share moves
//	kill b      b's process dies; its slots wait until its peers detect that
//	vanish b    b's host is cut off or loses power; detection takes longer
//	restart a   a leaves, and joins again under its name
//
// For each event, it reports the targets that move between each pair of nodes, the resulting
// distribution of work, and the affected slots. A slot is late if a successor serves it after the
// death is detected, and missed if no node serves it. It is doubled if the dead node served it
// after its last proof of life and the successor serves it again.
//
// Announcements are assumed to arrive before their effective time, as they do in a real cluster. A
// death is simulated with the worst case of Timings, so a real one has less effect.
//
// Invariant: equal arguments give equal results. The package uses no clock, file or random number.
//
// Invariant: only owner.View determines the owner of a key.
package simulate
