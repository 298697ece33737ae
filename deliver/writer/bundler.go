package writer

import (
	"sync"
	"time"

	"github.com/divvy-collector/divvy/deliver/order"
)

// Each tenant queue sends messages, often at the same time as the others. The cluster
// buffers only a few hundred, for all components together. An endpoint without tenants sends few
// messages, so the first ones of an interval do not wait for a bundle.
const (
	bundleInterval    = 100 * time.Millisecond
	maxSingleMessages = 4         // in one interval
	maxBundleBytes    = 256 << 10 // well below the cluster's limit for a message
)

// A bundler sends the first messages of an interval at once, and the others at its end, in one bundle
// for each node. It is safe for concurrent use.
type bundler struct {
	cluster *Cluster

	mu       sync.Mutex
	start    time.Time         // of the interval
	messages int               // sent singly since start
	bundles  map[string][]byte // by node; nil: no flush is scheduled
}

// send is like Cluster.Send.
func (b *bundler) send(node string, message []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if time.Since(b.start) >= bundleInterval {
		b.start = time.Now()
		b.messages = 0
	}
	if b.bundles == nil && b.messages < maxSingleMessages {
		b.messages++
		b.cluster.Send(node, message)
		return
	}

	if b.bundles == nil {
		b.bundles = map[string][]byte{}
		time.AfterFunc(bundleInterval-time.Since(b.start), b.flush)
	}

	b.bundles[node] = order.AppendToBundle(b.bundles[node], message)
	if len(b.bundles[node]) >= maxBundleBytes {
		b.cluster.Send(node, b.bundles[node])
		delete(b.bundles, node)
	}
}

// flush sends the waiting messages.
func (b *bundler) flush() {
	b.mu.Lock()
	defer b.mu.Unlock()

	for node, bundle := range b.bundles {
		b.cluster.Send(node, bundle)
	}
	b.bundles = nil
}
