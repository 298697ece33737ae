package syslog

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/supervise"
)

// Names resolves and caches the host names of senders. It is safe for concurrent use. A nil Names
// resolves every address to "".
type Names struct {
	size   int
	lookup func(ctx context.Context, addr string) ([]string, error)

	mu    sync.Mutex
	cache map[netip.Addr]cachedName
}

type cachedName struct {
	text    string
	expires time.Time
}

const (
	lookupTimeout = time.Second
	positiveTTL   = 10 * time.Minute
	negativeTTL   = time.Minute // for addresses without a name
)

// NewNames returns a cache for about size senders. If lookup is nil, it uses reverse DNS.
func NewNames(size int, lookup func(ctx context.Context, addr string) ([]string, error)) *Names {
	if lookup == nil {
		lookup = net.DefaultResolver.LookupAddr
	}
	return &Names{size: max(size, 1), lookup: lookup, cache: map[netip.Addr]cachedName{}}
}

// resolveSenders returns the host names of the senders of parts.
func (n *Names) resolveSenders(ctx context.Context, parts []datagramPart) map[netip.Addr]string {
	out := map[netip.Addr]string{}
	var list []netip.Addr
	for _, p := range parts {
		if _, seen := out[p.from]; !seen {
			out[p.from] = ""
			list = append(list, p.from)
		}
	}

	for i, text := range n.resolveAddrs(ctx, list...) {
		out[list[i]] = text
	}
	return out
}

// resolveAddrs returns the name of each address, or "" if it has none. Uncached addresses are
// looked up concurrently.
func (n *Names) resolveAddrs(ctx context.Context, list ...netip.Addr) []string {
	out := make([]string, len(list))
	if n == nil {
		return out
	}

	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var wg supervise.Parallel
	defer wg.Wait()

	for i, addr := range list {
		n.mu.Lock()
		cached, known := n.cache[addr]
		n.mu.Unlock()
		if known && time.Now().Before(cached.expires) {
			out[i] = cached.text
			continue
		}

		wg.Go(func() {
			found, _ := n.lookup(ctx, addr.String())
			out[i] = strings.Join(found, ",")
			n.storeName(addr, out[i])
		})
	}
	return out
}

func (n *Names) storeName(addr netip.Addr, text string) {
	ttl := positiveTTL
	if text == "" {
		ttl = negativeTTL
	}

	n.mu.Lock()
	defer n.mu.Unlock()

	if _, known := n.cache[addr]; !known && len(n.cache) >= n.size {
		for other := range n.cache { // evict an arbitrary entry
			delete(n.cache, other)
			break
		}
	}
	n.cache[addr] = cachedName{text: text, expires: time.Now().Add(ttl)}
}
