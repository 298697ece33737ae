// Package report lets any node report on the whole fleet. Each node describes itself. The node that
// receives a query polls its peers, merges their responses, and lists the peers that did not respond.
//
//	Config's functions ─► this node ─┐
//	                                 ├─► merge ─► fleet.Status, fleet.Event, LogPage …
//	Config.Ask ─► each peer's Answer ┘
//
// A Reporter connects parts that own their state. Each package imports only earlier ones.
//
//	fleet     Observer        this node's events and problems, and the verdict
//	poll      Poller          the requests to peers
//	targets   Local, Finder   this node's targets, and those of the fleet
//	coverage  Monitor         whether each target has one owner, and all nodes one configuration
//	traffic   Meter           items, series and their history
//	history   Keeper          past events and problems, and the usual volume of jobs
//
// The Reporter itself assembles the status, and answers the queries about logs, the history of
// endpoints, live data, and the path of a series or a line. Run must be running for coverage, drift and
// events to be current.
//
// Invariant: no part calls the Reporter, except through the functions that it is given.
package report
