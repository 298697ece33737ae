package scrape

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"time"

	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/reachability"
)

// NewProbe returns the settings with which a target is fetched, or nil if the pool does not list
// it or only this node can reach it.
func (p *Pool) NewProbe(key owner.Key) *reachability.Target {
	set, id := p.findIdentity(key)
	if id == nil || id.localNode != "" {
		return nil
	}
	return set.newProbe(id)
}

// findIdentity returns a listed target with the current settings, or nil.
func (p *Pool) findIdentity(key owner.Key) (*settings, *identity) {
	p.mu.Lock()
	defer p.mu.Unlock()

	e, ok := p.inventory.list.find(key)
	if !ok {
		return nil, nil
	}
	return p.set, e.buildIdentity(p.set)
}

func (s *settings) newProbe(id *identity) *reachability.Target {
	proxy := s.cfg.HTTP.ProxyConfig // a copy, because Proxy stores its result
	return &reachability.Target{
		URL:     id.url,
		Header:  http.Header{"Accept": s.accept, "User-Agent": {userAgent}},
		Timeout: id.Timeout,
		Client:  s.client,
		Dial:    s.cfg.Dial,
		Proxy:   proxy.Proxy(),
	}
}

// ReadSeries fetches a target outside its schedule, and returns its series. It produces no samples.
func (p *Pool) ReadSeries(ctx context.Context, key owner.Key) (iter.Seq2[telemetry.Labels, time.Time], error) {
	set, id := p.findIdentity(key)
	if id == nil {
		return nil, errors.New("the target has just been removed")
	}

	body, contentType, err := set.newProbe(id).ReadPage(ctx)
	if err != nil {
		return nil, err
	}

	visit := scrapecache.Visit{Rules: &set.cfg.Rules, Target: &id.Target}
	visit.Page.ContentType = contentType
	return visit.ListSeries(body), nil
}

// ListSinkRules returns the rules of the pool's sink, if that relabels.
func (p *Pool) ListSinkRules() (rules []*relabel.Config) {
	p.mu.Lock()
	sink := p.sink
	p.mu.Unlock()

	if lister, ok := sink.(interface {
		ListRules() ([]*relabel.Config, *accounting.Ledger)
	}); ok {
		rules, _ = lister.ListRules()
	}
	return rules
}
