// Package lookup finds the addresses that a node needs to join a cluster: the addresses of its
// peers, and its own advertise address.
//
// A join address has the form
//
//	[dns+ | dnssrv+ | dnssrvnoa+] host [:port]
//
// and is resolved as follows, until a step returns a result:
//
//	dns+        A and AAAA records of host
//	dnssrv+     SRV records of host, then A and AAAA records of their targets
//	dnssrvnoa+  SRV records of host; their targets are resolved
//	            when the caller connects
//	no prefix   host as an IP address; as dns+; as dnssrv+
//
// The port comes from the address, else from the SRV record, else from Config.Port. Alternatively,
// a provider discovers the peers: see Config.Provider.
//
// In a pod, the endpoints of a Service replace an outdated DNS answer: see Config.Endpoints.
//
// Invariant: an address that does not resolve does not affect the others. Peers fails only if none
// resolves, and the error lists the attempts for each.
//
// Invariant: results are not cached, because the peers behind a name change.
//
// The package does not connect to the addresses, so it does not verify that they are peers.
package lookup
