package coverage

import (
	"context"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/fleet/targets"
)

// Config holds the data sources of a Monitor. Its functions are like those of fleet.Env.
type Config struct {
	fleet.Env

	ConfigText func() configdiff.Block // the running configuration, without secrets

	// PublishChecksum sends a value to the nodes that watch this one. LookUpChecksum returns that
	// of a watched peer, or 0 if it is not known. If they are nil, the node also polls a cluster at
	// rest.
	PublishChecksum func(sum uint64)
	LookUpChecksum  func(node string) uint64
}

// A Monitor checks the coverage and the drift of the fleet in the background. It is safe for concurrent
// use.
type Monitor struct {
	cfg *Config

	briefs      *briefExchange
	comparer    *targetComparer
	configDiffs *configDiffCache
	lastCheck   *cell.Cell[checkResult] // set by Run
}

// NewMonitor returns a Monitor, and registers the metrics divvy_fleet_….
func NewMonitor(cfg Config, local *targets.Local, poller *poll.Poller) *Monitor {
	cfg.Env = cfg.WithDefaults()
	m := &Monitor{
		cfg:         &cfg,
		briefs:      &briefExchange{cfg: &cfg, poller: poller, local: local, overview: cell.New(overview{})},
		comparer:    &targetComparer{cfg: &cfg, poller: poller, local: local},
		configDiffs: &configDiffCache{cfg: &cfg, poller: poller},
		lastCheck:   cell.New(checkResult{}),
	}

	if cfg.Registry != nil {
		cfg.Registry.MustRegister(newFleetCollector(m.lastCheck))
	}
	return m
}

// Run periodically checks whether each target has one owner and whether all nodes run the same
// configuration, until ctx is done.
func (m *Monitor) Run(ctx context.Context) {
	check := newChecker(m.briefs, m.comparer)
	for ctx.Err() == nil {
		result, delay := check.checkFleet(ctx)
		m.lastCheck.Set(result)
		backoff.Sleep(ctx, delay)
	}
}

// Latest returns the results of this node's last check. In a large cluster, only those of the surveyor
// cover all nodes.
func (m *Monitor) Latest() ([]fleet.Coverage, []fleet.Drift) {
	check := m.lastCheck.Load()
	return check.coverage, check.drift
}

// NextCheck returns a channel that is closed when the next check has ended.
func (m *Monitor) NextCheck() <-chan struct{} {
	_, checked := m.lastCheck.Get()
	return checked
}

// ArePeersUp reports whether the last briefs have ruled out failing targets on the polled peers.
func (m *Monitor) ArePeersUp() bool { return m.briefs.peersAreUp.Load() }

// AddToNode adds the results that peers need to the status of this node, and sets its FollowsChange.
// previousConfig is the hash of the configuration in the node's previous process. A node without a
// persistent disk has none, and learns of a change from the peers that have not restarted yet.
func (m *Monitor) AddToNode(n *fleet.Node, previousConfig string) {
	check := m.lastCheck.Load()
	n.Pairs = check.pairs
	if check.scope == largeCluster {
		n.Coverage = check.coverage
		n.Drift = check.drift
	}

	differsFromSaved := previousConfig != "" && previousConfig != n.Config.Hash
	isChanged := differsFromSaved || check.hasSeenRollout
	n.FollowsChange = isChanged && m.cfg.Now().Sub(n.Started) < maxRollout
}

// FetchDifferences requests the configurations of the polled nodes that drift, for AddToStatus.
func (m *Monitor) FetchDifferences(ctx context.Context, polled poll.Result[fleet.Node]) {
	nodes := polled.Values()
	m.configDiffs.fetchDifferences(ctx, updateDrift(m.findCheck(polled).drift, nodes), nodes)
}

// AddToStatus sets the coverage and the drift of f, which has the polled nodes.
func (m *Monitor) AddToStatus(f *fleet.Status, polled poll.Result[fleet.Node]) {
	found := m.findCheck(polled)
	f.Coverage = mergePartial(fleet.NonNil(found.coverage), f.Nodes)
	f.Drift = describeDrift(updateDrift(found.drift, f.Nodes), f.Nodes)
	m.configDiffs.addTo(f)
}

// Answer returns the response to a request of a peer's Monitor, or poll.ErrUnknown for any other.
func (m *Monitor) Answer(_ context.Context, req poll.Request) (any, error) {
	switch req.Want {
	case poll.WantBrief:
		return m.briefs.buildBrief(), nil
	case poll.WantOwnerTable:
		return m.comparer.buildOwnerTable(req.Component, req.Partner), nil
	case poll.WantPair:
		return m.comparer.describePair(req.Partner), nil
	case poll.WantConfig:
		return m.configDiffs.readConfigText(), nil
	case poll.WantMarks:
		wanted, err := decodeKeys(req.Keys)
		if err != nil {
			return nil, err
		}
		return m.comparer.listMarks(req.Component, wanted), nil
	}
	return nil, poll.ErrUnknown
}
