package targets

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
)

// A Finder finds the targets of all nodes, with their owners and their health. It is safe for
// concurrent use.
type Finder struct {
	cfg    *Config
	local  *Local
	poller *poll.Poller

	pager    *targetPager
	table    *tableLoader
	trials   *trialRunner
	exchange *outageExchange
}

// NewFinder returns a Finder. observer provides the past owners of targets.
func NewFinder(local *Local, poller *poll.Poller, observer *fleet.Observer) *Finder {
	cfg := local.cfg
	table := &tableLoader{cfg: cfg, poller: poller, local: local, observer: observer}
	pager := &targetPager{cfg: cfg, poller: poller, local: local, outages: local.outages, observer: observer, table: table}
	return &Finder{
		cfg:      cfg,
		local:    local,
		poller:   poller,
		pager:    pager,
		table:    table,
		trials:   &trialRunner{cfg: cfg, poller: poller},
		exchange: &outageExchange{cfg: cfg, poller: poller, outages: local.outages},
	}
}

// Targets returns the targets that q selects, across all components and nodes. It fails if q is
// invalid.
func (f *Finder) Targets(ctx context.Context, q fleet.TargetQuery) (Page, error) {
	match, err := compileQuery(q)
	if err != nil {
		return Page{}, err
	}
	return f.pager.loadPage(ctx, match), nil
}

// Run shares outages and their ends with peers until ctx is done. It polls no peer while arePeersUp
// rules out that they have failing targets. It calls afterScan after each periodic scan of this node's
// targets.
func (f *Finder) Run(ctx context.Context, arePeersUp func() bool, afterScan func()) {
	f.exchange.arePeersUp = arePeersUp

	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { f.exchange.announceRecoveries(ctx, f.scanTargets) })

	f.exchange.shareOutages(ctx, func() {
		f.scanTargets()
		afterScan()
	})
}

// scanTargets frees the unused lists of targets, and updates this node's outages.
func (f *Finder) scanTargets() {
	f.dropInventories(f.cfg.Now())
	f.local.loadSummary()
}

// dropInventories frees the complete lists of targets that have not been used recently.
func (f *Finder) dropInventories(now time.Time) {
	f.table.expire(now)
	isInventoryDropped := f.local.expire(now)
	if isInventoryDropped {
		f.table.dropLists()
	}
}

// Answer returns the response to a peer's request about targets, or poll.ErrUnknown for any other.
func (f *Finder) Answer(ctx context.Context, req poll.Request) (any, error) {
	switch req.Want {
	case poll.WantServed:
		return f.local.listServed(), nil
	case poll.WantPart:
		if req.Query == nil {
			return nil, errors.New("a part needs a query")
		}
		m, err := compileQuery(*req.Query)
		if err != nil {
			return nil, err
		}
		return f.pager.loadPagePart(m), nil
	case poll.WantList:
		return f.local.listTargets(req.Component), nil
	case poll.WantPast:
		return f.readTargetHistory(req), nil
	case poll.WantOutages:
		if req.Handover {
			return f.exchange.listHandover(), nil
		}
		f.exchange.readers.add(req.From, f.cfg.Now())
		f.local.loadSummary() // updates the outages
		return f.local.outages.listOwned(), nil
	case poll.WantRecovered:
		f.local.outages.endOutages(req.Recoveries)
		return struct{}{}, nil
	case poll.WantTrial:
		return f.trials.tryHere(ctx, req), nil
	case poll.WantDropped:
		return f.findDropped(*cmp.Or(req.Dropped, &fleet.DroppedQuery{})), nil
	}
	return nil, poll.ErrUnknown
}
