package syslog

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/internal/supervise"
)

// Names finds the names of senders, and remembers them. Any number of goroutines may use
// it. A nil one knows none.
type Names struct {
	size   int
	lookup func(ctx context.Context, addr string) ([]string, error)

	mu    sync.Mutex
	cache map[netip.Addr]cachedName
}

type cachedName struct {
	text    string
	expires time.Time // when to ask again
}

// How DNS is asked.
const (
	lookupTimeout = time.Second      // nobody waits longer for names
	positiveTTL   = 10 * time.Minute // a name is believed
	negativeTTL   = time.Minute      // and that there is none
)

// NewNames returns names of about size senders, found by lookup; nil is DNS.
func NewNames(size int, lookup func(ctx context.Context, addr string) ([]string, error)) *Names {
	if lookup == nil {
		lookup = net.DefaultResolver.LookupAddr
	}
	return &Names{size: max(size, 1), lookup: lookup, cache: map[netip.Addr]cachedName{}}
}

// resolveSenders returns the names of those who sent parts.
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

// resolveAddrs returns the name of each address, or nothing for one without. All that are not known
// are asked for at once.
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
		for other := range n.cache { // any will do
			delete(n.cache, other)
			break
		}
	}
	n.cache[addr] = cachedName{text: text, expires: time.Now().Add(ttl)}
}
