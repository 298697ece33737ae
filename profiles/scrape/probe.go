package scrape

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/reachability"
)

// NewProbe returns the settings with which the shortest profile of a target is fetched, or nil if
// the pool does not list the target.
func (p *Pool) NewProbe(key owner.Key) *reachability.Target {
	p.mu.Lock()
	defer p.mu.Unlock()

	t := p.targets[key]
	if t == nil || len(t.id.requests) == 0 {
		return nil
	}

	cfg := &p.set.cfg
	r := slices.MinFunc(t.id.requests, func(a, b *profileRequest) int { return cmp.Compare(a.seconds, b.seconds) })
	proxy := cfg.HTTP.ProxyConfig // a copy, because Proxy stores its result
	return &reachability.Target{
		URL:        r.urlWithSeconds(min(r.seconds, 1)),
		Header:     http.Header{"User-Agent": {userAgent}},
		Timeout:    cfg.Timeout + time.Second,
		Client:     p.set.client,
		Dial:       cfg.Dial,
		Proxy:      proxy.Proxy(),
		Accepts2xx: true,
	}
}
