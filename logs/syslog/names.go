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
	known map[netip.Addr]name
}

type name struct {
	text  string
	until time.Time // when to ask again
}

// How DNS is asked.
const (
	dnsTime = time.Second      // nobody waits longer for names
	nameAge = 10 * time.Minute // a name is believed
	noneAge = time.Minute      // and that there is none
)

// NewNames returns names of about size senders, found by lookup; nil is DNS.
func NewNames(size int, lookup func(ctx context.Context, addr string) ([]string, error)) *Names {
	if lookup == nil {
		lookup = net.DefaultResolver.LookupAddr
	}
	return &Names{size: max(size, 1), lookup: lookup, known: map[netip.Addr]name{}}
}

// all returns the names of those who sent parts.
func (n *Names) all(ctx context.Context, parts []datagramPart) map[netip.Addr]string {
	out := map[netip.Addr]string{}
	var list []netip.Addr
	for _, p := range parts {
		if _, seen := out[p.from]; !seen {
			out[p.from] = ""
			list = append(list, p.from)
		}
	}
	for i, text := range n.find(ctx, list...) {
		out[list[i]] = text
	}
	return out
}

// find returns the name of each address, or nothing for one without. All that are not known
// are asked for at once.
func (n *Names) find(ctx context.Context, list ...netip.Addr) []string {
	out := make([]string, len(list))
	if n == nil {
		return out
	}
	ctx, cancel := context.WithTimeout(ctx, dnsTime)
	defer cancel()
	var wg supervise.Parallel
	defer wg.Wait()
	for i, addr := range list {
		n.mu.Lock()
		one, known := n.known[addr]
		n.mu.Unlock()
		if known && time.Now().Before(one.until) {
			out[i] = one.text
			continue
		}
		wg.Go(func() {
			found, _ := n.lookup(ctx, addr.String())
			out[i] = strings.Join(found, ",")
			n.remember(addr, out[i])
		})
	}
	return out
}

func (n *Names) remember(addr netip.Addr, text string) {
	age := nameAge
	if text == "" {
		age = noneAge
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, known := n.known[addr]; !known && len(n.known) >= n.size {
		for other := range n.known { // any will do
			delete(n.known, other)
			break
		}
	}
	n.known[addr] = name{text: text, until: time.Now().Add(age)}
}
