// Package incidents tests the first law of delivery for the writers of all signals, in virtual time:
//
// A failure belongs to the endpoint, a tenant, a node or an item. While the receiver accepts other data
// and has room for it, the failure delays that data by at most ten seconds, and loses none of it.
//
// The package has only tests. Package sim checks the law for the failures of nodes.
package incidents
