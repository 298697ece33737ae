package member

import (
	"net/netip"
	"slices"
	"time"
)

// lagRetry is the time between two lookups while their result is out of date. It is short because the node
// does not serve meanwhile.
const lagRetry = time.Second

// A lagWait keeps a starting node from serving alone while the lookup of peers is out of date.
//
// Nodes that wait until the lookup lists them form one cluster: of any two, the one that is listed
// later finds the other.
type lagWait struct {
	cfg       *Config
	begin     time.Time // of the first lookup
	latest    time.Time // when the latest lookup began
	reason    string    // why the latest lookup is out of date, or ""
	isWaiting bool      // the wait has been logged
}

// recordLookup records the result of a call of Config.Peers that began at the given time.
func (w *lagWait) recordLookup(began time.Time, peers []string, err error) {
	w.latest = began

	isOwn := func(peer string) bool {
		addr, err := netip.ParseAddrPort(peer)
		return err == nil && addr.Addr() == w.cfg.Advertise.Addr()
	}

	switch {
	case err != nil:
		w.reason = err.Error()
	case w.cfg.ListsSelf && !slices.ContainsFunc(peers, isOwn):
		w.reason = "the addresses do not include this node's, " + w.cfg.Advertise.Addr().String()
	default:
		w.reason = ""
	}
}

// mustWait reports whether a node that has found no participant has to repeat the lookup before it
// serves. It logs the start of the wait and its timeout.
func (w *lagWait) mustWait() bool {
	if w.reason == "" {
		return false
	}

	// An attempt to join can take seconds, so only a lookup that began after the lag is final.
	if w.latest.Sub(w.begin) >= w.cfg.LookupLag {
		if w.isWaiting {
			w.cfg.Log.Warn("timed out waiting for the addresses of peers; starting without them",
				"waited", w.cfg.LookupLag, "why", w.reason)
		}
		w.isWaiting = false
		return false
	}

	if !w.isWaiting {
		w.cfg.Log.Info("waiting for the addresses of peers before scraping, because DNS may have cached an old answer",
			"timeout", w.cfg.LookupLag, "why", w.reason)
	}
	w.isWaiting = true
	return true
}
