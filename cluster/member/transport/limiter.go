package transport

import (
	"net/netip"
	"sync"
	"time"
)

// An admissionResult is the decision of a requestLimiter.
type admissionResult int

const (
	admitted       admissionResult = iota
	overAddrLimit                  // this address has too many open requests, or exceeds its rate
	overTotalLimit                 // the total number of open requests or of addresses is at its limit
)

// A requestLimiter limits concurrent requests, per address and in total, and the request rate of
// each address. A rejection is cheap.
type requestLimiter struct {
	maxOpen   int     // in total
	maxByAddr int     // for one address
	rate      float64 // requests per second for one address, with a burst of twice that; 0: no limit

	mu     sync.Mutex
	open   int
	byAddr map[netip.Prefix]*clientState
}

// A clientState holds the open requests and the token bucket of one address.
type clientState struct {
	open   int
	tokens float64   // one is needed for each request
	at     time.Time // of the last refill
}

// maxClients is the number of tracked addresses at which idle ones are evicted. It bounds the memory
// that clients with changing addresses can occupy.
const maxClients = 1024

// acquire decides whether to admit a request. The caller must call release for an admitted one.
func (l *requestLimiter) acquire(from netip.Prefix, now time.Time) admissionResult {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.open >= l.maxOpen {
		return overTotalLimit
	}

	v := l.byAddr[from]
	if v == nil {
		if len(l.byAddr) >= maxClients && !l.evictIdleLocked(now) {
			return overTotalLimit
		}
		v = &clientState{tokens: 2 * l.rate, at: now}
		if l.byAddr == nil {
			l.byAddr = map[netip.Prefix]*clientState{}
		}
		l.byAddr[from] = v
	}

	v.refillTokens(l.rate, now)
	isOverRate := l.rate > 0 && v.tokens < 1
	if v.open >= l.maxByAddr || isOverRate {
		return overAddrLimit
	}

	v.tokens--
	v.open++
	l.open++
	return admitted
}

// release ends an admitted request.
func (l *requestLimiter) release(from netip.Prefix) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open--
	l.byAddr[from].open--
}

// refillTokens adds the tokens that have accrued since the last call.
func (s *clientState) refillTokens(rate float64, now time.Time) {
	if earned := now.Sub(s.at).Seconds() * rate; earned > 0 {
		s.tokens = min(s.tokens+earned, 2*rate)
	}
	s.at = now
}

// evictIdleLocked removes the clients with no open request and a refilled bucket, and reports
// whether there were any. The caller must hold mu.
func (l *requestLimiter) evictIdleLocked(now time.Time) bool {
	before := len(l.byAddr)
	for from, v := range l.byAddr {
		v.refillTokens(l.rate, now)
		isRefilled := l.rate == 0 || v.tokens >= 2*l.rate-1
		if v.open == 0 && isRefilled {
			delete(l.byAddr, from)
		}
	}
	return len(l.byAddr) < before
}

// clientPrefix returns the key under which a client is limited: its IPv4 address, or the /64 of its
// IPv6 address. All non-IP addresses share one key.
func clientPrefix(remoteAddr string) netip.Prefix {
	ap, err := netip.ParseAddrPort(remoteAddr)
	if err != nil {
		return netip.Prefix{}
	}

	addr := ap.Addr().Unmap().WithZone("")
	bits := 32
	if addr.Is6() {
		bits = 64
	}
	p, _ := addr.Prefix(bits) // bits fit the family
	return p
}
