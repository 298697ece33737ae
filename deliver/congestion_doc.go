package deliver

// The code in congestion*.go limits the concurrent requests to a receiver after timeouts.
//
// Requests share the network and the receiver. If they are too many, all of them time out, and so do
// their retries, although fewer would succeed.
//
// There is no limit until most requests time out. As in TCP's slow start, it then begins at one and grows
// with each response. If requests time out again, it is halved, held for a while, and then removed.
//
// Invariant: a queue whose requests do not time out can always have one in progress, so the queues
// of tenants that hang do not block the others.
