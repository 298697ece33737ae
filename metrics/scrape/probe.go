package scrape

import (
	"net/http"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/clients/probe"
)

// NewProbe returns the settings with which a target is fetched, or nil if the pool does not list
// it or only this node can reach it.
func (p *Pool) NewProbe(key owner.Key) *probe.Target {
	p.mu.Lock()
	defer p.mu.Unlock()

	e, ok := p.inventory.list.find(key)
	if !ok || e.isLocal {
		return nil
	}

	set := p.set
	id := e.buildIdentity(set)
	proxy := set.cfg.HTTP.ProxyConfig // a copy, because Proxy stores its result
	return &probe.Target{
		URL:     id.url,
		Header:  http.Header{"Accept": set.accept, "User-Agent": {userAgent}},
		Timeout: id.Timeout,
		Client:  set.client,
		Dial:    set.cfg.Dial,
		Proxy:   proxy.Proxy(),
	}
}
