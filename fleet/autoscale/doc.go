// Package autoscale computes the number of nodes that a cluster needs, as a signal for autoscalers:
//
//	demand = live heap beyond the fixed memory, on all nodes + the series of rejected targets
//	room   = 0.8 × the heap at which a node rejects new series − its fixed memory
//	needed = ceil(demand ÷ room) + 1
//
// The additional node covers a crash. decide is a pure function that derives the next signal from
// the previous one and the usage of the nodes. A Monitor measures its node and exchanges messages.
//
// Fixed memory is the part that more nodes do not reduce, such as the list of targets. If targets
// stay rejected, the signal exceeds the present nodes, up to about twice the computed number, and
// stays until the series have fallen by a tenth.
//
// One node polls the others four times a minute, and sends them its result. There is no election: a
// serving node polls unless a node with an earlier name has done so recently. Each response has the
// last signal of its node, so the next node to poll continues from it. The poll is separate from
// that of package balancer, which pauses and can be turned off.
//
// Invariant: the signal does not fall while a node has a backlog, is silent, does not serve or is
// full, nor for three minutes after a join or an unexpected departure. It falls by one at a time.
//
// Limitations: the signal is not stored, so a cluster whose nodes all stop together starts again
// from its size. It ignores CPU time and zones.
package autoscale
