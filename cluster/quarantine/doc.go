// Package quarantine finds the targets whose responses end the process that scrapes them, and sets
// them aside.
//
// Scrapes are not recorded until a process dies. After a death, a node watches the first response of each
// target that is new to it. It writes a strike for the target before it reads the response, and removes
// the strike if it survives. A strike that remains thus shows what a dead process was working on, whatever
// has ended it:
//
//	a death ─► watched ── death ─► one strike ── death ─► two strikes: set aside ─┐
//	              │                    │                      ▲ death   │ backoff │
//	              └──── survives ──────┴──► no strike ◄───────┴─ retry ◄┘         │
//	                                            ▲────── released, or changed ─────┘
//
// A node reads only one response with earlier strikes at a time, so a target that was merely read
// beside the fatal one gets no second strike from it. If another fatal target causes that strike, the
// retry comes early. The last node of a cluster reads no such response until a peer is back.
//
// Each process writes only its own sheet of strikes. It stores all sheets that it knows on disk, and
// exchanges those with strikes with the keepers, its first three peers by name. Keepers decide nothing.
//
// Invariant: a target is set aside only if two processes in a row have died while they read its response.
//
// Invariant: a failure of the disk or of a keeper delays a scrape by at most announceTimeout.
//
// Limitations: a target that ends a process only at some scrapes, or after its scrape, is not found.
// If all processes die together and lose their disks, the search starts again; a small cluster
// therefore also watches after a start with an empty disk.
package quarantine
