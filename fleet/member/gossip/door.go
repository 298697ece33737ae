package gossip

import (
	"net/netip"
	"sync"
	"time"
)

// An admissionResult says what to do with a visitor.
type admissionResult int

const (
	admitted       admissionResult = iota
	overAddrLimit                  // this address has, or opens, too many
	overTotalLimit                 // all addresses together have too many
)

// A requestLimiter bounds what is open at the same time, by address and in all, and how
// often one address may enter. What it refuses costs next to nothing.
type requestLimiter struct {
	maxOpen   int     // in all
	maxByAddr int     // for one address
	rate      float64 // entries a second for one address; its burst is twice that. 0: no bound

	mu     sync.Mutex
	open   int
	byAddr map[netip.Prefix]*clientState
}

// A clientState is what a door knows of one address.
type clientState struct {
	open   int
	tokens float64   // that it may make at once
	at     time.Time // when entries was true
}

// maxClients is the number of addresses above which those that left and have
// been quiet are forgotten.
const maxClients = 1024

// acquire asks for entry at now. Who is admitted must leave.
func (d *requestLimiter) acquire(from netip.Prefix, now time.Time) admissionResult {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.open >= d.maxOpen {
		return overTotalLimit
	}
	v := d.byAddr[from]
	if v == nil {
		if len(d.byAddr) >= maxClients && !d.evictIdleLocked(now) {
			return overTotalLimit
		}
		v = &clientState{tokens: 2 * d.rate, at: now}
		if d.byAddr == nil {
			d.byAddr = map[netip.Prefix]*clientState{}
		}
		d.byAddr[from] = v
	}
	v.refillTokens(d.rate, now)
	if v.open >= d.maxByAddr || d.rate > 0 && v.tokens < 1 {
		return overAddrLimit
	}
	v.tokens--
	v.open++
	d.open++
	return admitted
}

// release ends one visit.
func (d *requestLimiter) release(from netip.Prefix) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.open--
	d.byAddr[from].open--
}

// refillTokens adds the entries that time has earned since the last call.
func (v *clientState) refillTokens(rate float64, now time.Time) {
	if earned := now.Sub(v.at).Seconds() * rate; earned > 0 {
		v.tokens = min(v.tokens+earned, 2*rate)
	}
	v.at = now
}

// evictIdleLocked removes the visitors that left and may enter as often as a new
// one, and reports whether there were any. The caller holds d.mu.
func (d *requestLimiter) evictIdleLocked(now time.Time) bool {
	before := len(d.byAddr)
	for from, v := range d.byAddr {
		v.refillTokens(d.rate, now)
		if v.open == 0 && v.tokens >= 2*d.rate-1 || v.open == 0 && d.rate == 0 {
			delete(d.byAddr, from)
		}
	}
	return len(d.byAddr) < before
}

// clientPrefix returns what counts as one address: an IPv4 address, or the /64
// of an IPv6 one. Addresses that are no IP count as one.
func clientPrefix(remoteAddr string) netip.Prefix {
	ap, err := netip.ParseAddrPort(remoteAddr)
	if err != nil {
		return netip.Prefix{}
	}
	addr, bits := ap.Addr().Unmap().WithZone(""), 32
	if addr.Is6() {
		bits = 64
	}
	p, _ := addr.Prefix(bits) // bits fit the family
	return p
}
