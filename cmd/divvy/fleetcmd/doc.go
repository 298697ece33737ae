// Package fleetcmd implements divvy fleet, which queries one node of a cluster over HTTP and prints
// the state of all nodes as text and tables.
//
//	divvy fleet status      the nodes and their problems
//	divvy fleet targets     the targets and their owners
//	divvy fleet owner       the owner of one target, and the reason
//	divvy fleet coverage    whether each target has exactly one owner
//	divvy fleet logs        the logs, the nodes that read them, and their lag
//	divvy fleet events      the nodes that joined, left or died
//	divvy fleet simulate    the effect of adding or removing nodes
//	divvy fleet top         the throughput, drops and failures of each component
//	divvy fleet volume      the origins of series and bytes
//	divvy fleet tap         the data that passes a component
//	divvy fleet plan        the effect of a new configuration
//
// The queried node collects the data from its peers. Commands read the JSON of /api/v0/fleet/…, and
// with --json print it unchanged.
//
// Each command prints its verdict first. The exit code is 0 if the fleet is healthy, 1 if it has a
// problem, and 2 if the command line is invalid or the request failed.
//
// Invariant: relative times use the clock of the responding node, so they are correct even if the
// local clock is not.
//
// Invariant: output to a pipe is neither coloured nor truncated.
package fleetcmd
