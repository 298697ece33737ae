// Package sharding makes the decisions of prometheus.aggregate on one node: where samples go, which
// shards the node writes, and how shards move. It reads no clock and does no I/O. Its caller passes
// events to a Node, and carries out the Plan that Advance returns.
//
// Each node has a queue for each shard. The owner of the shard applies its queue at each multiple
// of the interval, and the other nodes send theirs to the owner until it accepts them. Values are
// cumulative, so a repeated sample does no harm, and the next one makes up for a lost one.
//
//	            owns the key            Final arrives: continue the run
//	not owned ───────────────► waiting ────────────────────────────────────────► running
//	    ▲                       │  └── first write is due: start a run, from ───►   │
//	    │                       │      the standby state if there is one            │
//	    ├── queue and standby state to the new owner                                │
//	    └── queue to the new owner; the state as Final once the output is ordered ──┘
//
// After each write, the owner sends a checkpoint to the shard's successor and saves it to disk. The
// successor keeps it undecoded, as its standby state, and passes it on if a third node becomes the
// owner. A checkpoint from disk is Released, like a Final that may have reached another node. A
// running shard that receives the state of another run takes its newer baselines.
//
// A node that stops saves the Finals that it could not send, and its next process resumes from them.
//
// A stored state may have another wire.Placement. Its run then ends, and its baselines move to their
// shards in Released states, called fragments.
//
// A node that lacks the component owns keys too. While one serves, Lacking names it, all outputs
// end, and the caller passes the raw series. Only a response or the View proves that a node lacks
// the component; a node that does not respond has it.
//
// A Node embeds one type for each job, and coordinates the events that concern several of them. Each
// type uses only those in the rows below it, and none refers to the Node:
//
//	router (samples)    runWriter (outputs)    exchange (requests and responses)
//	membership (peers and owners)              stateStore (checkpoints and other states)
//	clock (time and schedule)                  shardTable (shards)
//
// Invariant: only a Final continues a run, and only one node uses it, once. So a counter
// never has two writers.
//
// Invariant: a Final is sent after the samples that its sender had queued.
//
// Limitations: each side of a split counts the inputs that it reaches; the caller withholds the gauges
// of one side. The increases after an older state count again if a later run has written them, for at
// most shard.Lookback. That needs a lost checkpoint or a file that was restored.
package sharding
