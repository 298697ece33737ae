// Package node is the running collector of divvy run.
//
// A Collector holds the state of the program. It is opened (flags are validated, the storage path
// is locked, ports are bound), run until its context is cancelled, and closed. Commands and tests
// create it in the same way, and one process can hold several. The nodes of the demo are separate
// processes.
//
// The Collector connects the pipeline and the HTTP server with these parts:
//
//	configLoader   the running configuration, from files and from the remotecfg server
//	clusterMember  the cluster node with its adviser, monitors and zone watcher; joins and leaves
//	inventory      queries over the running components, such as their targets and endpoints
//	nodeDescriber  the status report of this node, for the fleet API
//	logOutput      the destination of all loggers
//
// Lifecycle of a Collector:
//
//	Open ─► Run: load ─► join ─► serve … reload … ─► context ends
//	                                                      │
//	          others take over, then components stop and ◄┘
//	          drain, then gossip, then HTTP, then the lock
//
// Invariant: a configuration that fails to load never replaces the running one.
package node
