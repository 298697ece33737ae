package node

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/cluster/member"
	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/standaside"
	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/coverage"
	"github.com/divvy-collector/divvy/fleet/hosts"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/fleet/tap"
	"github.com/divvy-collector/divvy/fleet/targets"
	"github.com/divvy-collector/divvy/fleet/traffic"
	"github.com/divvy-collector/divvy/pipeline/cleanup"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/web"
)

// newReporter returns the reporter that serves the fleet API on this node.
func (c *Collector) newReporter() *report.Reporter {
	describer := &nodeDescriber{
		name:      c.cfg.Cluster.Node.Name,
		listener:  c.listener,
		started:   c.started,
		inventory: c.inventory,
		loader:    c.loader,
		cluster:   c.cluster,
		sweeper:   c.sweeper,
		hosts:     c.hosts,
	}
	cfg := report.Config{
		Self:       c.cfg.Cluster.Node.Name,
		Cluster:    c.cfg.Cluster.Node.Cluster,
		View:       c.cluster.view(),
		ConfigHash: c.loader.configHash,
		Registry:   c.registry,

		Targets: targets.Config{
			List:              c.inventory.listTargets,
			Summaries:         c.inventory.yieldSummaries,
			TargetSummary:     c.inventory.listTargetSummaries,
			Costs:             c.inventory.listCosts,
			Scrapes:           c.inventory.listScrapes,
			Discovered:        c.inventory.findDiscoveredLabels,
			Origins:           c.inventory.listOrigins,
			Explain:           c.inventory.explainRelabelling,
			HasPartialTargets: c.inventory.hasPartialTargets,
			Try:               c.inventory.tryTarget,
		},
		Coverage: coverage.Config{ConfigText: c.loader.readConfigText},
		Traffic: traffic.Config{
			Targets:      c.inventory.listTargets,
			Balances:     c.pipeline.ListBalances,
			IsRelay:      c.pipeline.IsRelay,
			AddVolume:    c.inventory.addVolume,
			SampleSeries: c.inventory.sampleSeries,
			Snapshots:    c.inventory.listSnapshots,
			Fingerprints: c.inventory.listFingerprints,
			History:      c.readHistory(),
			Abandoned:    func() []status.AbandonedQueue { return c.sweeper.Result().Abandoned },
		},

		Describe:  describer.describeNode,
		Queues:    c.inventory.listEndpoints,
		Histories: c.inventory.listHistories,
		Sources:   c.inventory.listLogSources,
		Losses:    c.inventory.listLosses,
		Taps:      tap.NewHub(c.cfg.Cluster.Node.Name, c.pipeline.FindFeed, c.inventory.hasMetricNames),
		ReadsLogs: c.inventory.readsLogs,
		Follow:    c.newFollower(),
	}

	node := c.cluster.node
	if node != nil {
		cfg.Busy = c.cluster.adviser.Busy
		cfg.IsHostDeleted = c.cluster.topology.IsDeleted
		cfg.Peers = func() []fleet.Peer { return listPeers(node) }
		cfg.Watched = node.Watched
		cfg.Coverage.PublishChecksum = node.PublishChecksum
		cfg.Coverage.LookUpChecksum = node.LookUpChecksum
		cfg.Ask = func(ctx context.Context, peer string, request []byte) ([]byte, error) {
			return node.Ask(ctx, peer, reportKind, request)
		}
	}

	r := report.New(cfg)
	c.loader.status.onReload = r.Observer.Reloaded
	if node != nil {
		node.Answer(reportKind, func(ctx context.Context, from string, request []byte) ([]byte, error) {
			response, err := r.Answer(ctx, from, request)
			return c.output.secrets.Mask(response), err // the peer may have other secrets
		})
	}
	return r
}

// reportKind is the kind of the requests between reporters.
const reportKind = "report"

// A nodeDescriber assembles the status report of this node. It is safe for concurrent use.
type nodeDescriber struct {
	name      string
	listener  *web.Listener
	started   time.Time
	inventory *inventory
	loader    *configLoader
	cluster   *clusterMember
	sweeper   *cleanup.Sweeper
	hosts     *hosts.Tracker // may be nil

	usage usageMeter
}

// describeNode returns the status report of this node.
func (d *nodeDescriber) describeNode() fleet.Node {
	// These values describe a node without a cluster; describeMember replaces some of them.
	n := fleet.Node{
		Name:       d.name,
		Addr:       d.listener.Addr(),
		Version:    build.Current().Version,
		State:      "participant",
		Stage:      "serving",
		Started:    d.started,
		From:       d.started,
		Config:     d.loader.describeConfig(),
		Conditions: append(d.cluster.listConditions(), d.inventory.listConditions()...),
		Findings:   d.inventory.pipeline.Diagnose(),
		Shares:     d.inventory.pipeline.ListShares(),
		Flows:      d.inventory.pipeline.ListFlows(),
		Awaited:    d.inventory.pipeline.ListAwaited(),
		Passage:    d.inventory.pipeline.TracePassage(),
		Queues:     d.inventory.listEndpoints(),
	}

	unused := d.sweeper.Result()
	n.Abandoned = unused.Abandoned
	n.Awaited = slices.Concat(n.Awaited, unused.Draining)

	n.Conditions = append(n.Conditions, d.loader.listRemoteConditions()...)
	if d.hosts != nil {
		d.hosts.AddTo(&n)
	}

	n.Load.CPU, n.Load.RSS = d.usage.read(time.Now())
	n.Load.Capacity = containerMemory()
	n.Load.Anonymous = usedMemory()
	d.inventory.countSlots(&n.Load)

	if d.cluster.node != nil {
		d.cluster.describeMember(&n)
	}
	return n
}

// describeMember adds the cluster state of this node to n.
func (m *clusterMember) describeMember(n *fleet.Node) {
	location := m.topology.Location()
	n.Stage = m.node.Stage().String()
	n.Zone = location.Zone
	n.Host = location.Host
	n.Locality = m.cfg.Node.Locality
	n.Balance = m.adviser.State()
	n.UnlistedHosts = m.listUnlistedHosts()
	n.Starved = m.node.ListStarved()

	if text := m.monitor.Problem(); text != "" {
		n.Details = append(n.Details, fleet.NewFaultProblem(text, m.monitor.DescribeFault()))
	}

	if result, err := m.scale.Result(); err == nil {
		n.Scale = &result
	}

	n.ClockAhead = new(-m.node.Skew().Seconds())
	n.Skew = map[string]float64{}
	for name, skew := range m.node.Skews() {
		n.Skew[name] = skew.Seconds()
	}

	for _, p := range m.node.Peers() {
		if p.Self {
			n.Addr = p.Addr
			n.State = p.State
			n.From = p.Entry.From
			n.Until = p.Entry.Until
			n.AsideAt = p.Entry.AsideAt()
			n.Instance = fmt.Sprintf("%016x", uint64(p.Entry.Instance))
		}
	}
}

// listPeers returns all known incarnations of the cluster's nodes, including departed ones.
func listPeers(n *member.Node) []fleet.Peer {
	peers := n.Peers()
	entries := n.Entries()
	list := make([]fleet.Peer, 0, len(entries))
	alive := make(map[roster.Instance]bool, len(peers))

	for _, p := range peers {
		peer := convertEntry(p.Entry)
		peer.Name = p.Name
		peer.Addr = p.Addr
		peer.State = p.State
		peer.Self = p.Self
		peer.Foreign = p.Entry.Instance == 0
		peer.Displaced = p.Self && n.Stage() == roster.Displaced

		list = append(list, peer)
		alive[p.Entry.Instance] = true
	}

	for _, e := range entries {
		if !alive[e.Instance] {
			peer := convertEntry(e)
			peer.Gone = true
			list = append(list, peer)
		}
	}
	return list
}

// convertEntry converts a roster entry for reports.
func convertEntry(e roster.Entry) fleet.Peer {
	return fleet.Peer{
		Name:     e.Name,
		Addr:     e.Addr,
		Instance: fmt.Sprintf("%016x", uint64(e.Instance)),
		From:     e.From,
		Until:    e.Until,
		Down:     e.Down,
		DownAt:   e.DownAt,
		Aside:    standaside.Describe(e.Aside),
		AsideAt:  e.AsideAt(),
	}
}

// listConditions returns the faults and notes of this node in the cluster.
func (m *clusterMember) listConditions() []condition.Condition {
	list := append(m.cpuFaults.List(), m.quarantine.Conditions()...)
	if err := m.certificateError.Load(); err != nil {
		list = append(list, condition.Condition{Code: condition.CertificateFailing, Detail: (*err).Error()})
	}
	if m.node == nil {
		return list
	}

	if m.isUnreachable.Load() {
		list = append(list, condition.Condition{Code: condition.AddressUnreachable, Detail: m.describeLoopback()})
	}

	isSearching := !m.topology.IsSettled() && m.node.Stage() == roster.Viewing
	if err := m.topology.Problem(); err != nil && !isSearching {
		list = append(list, condition.Condition{Code: condition.LocationUnknown, Detail: err.Error()})
	}

	if detail := m.describeOpenRoutes(); detail != "" {
		list = append(list, condition.Condition{Code: condition.PeerRoutesOpen, Detail: detail})
	}
	return append(list, m.node.Conditions()...)
}

// listConditions returns the faults and notes of all components.
func (inv *inventory) listConditions() []condition.Condition {
	list := inv.pipeline.ListConditions()
	for _, s := range inv.pipeline.Components() {
		if code := classifyHealth(s.Health); code != "" {
			list = append(list, condition.Condition{
				Code:      code,
				Component: s.ID,
				Since:     cmp.Or(s.UnhealthySince, s.Health.Since),
				Detail:    configfile.FormatOneLine(errorText(s.Health.Message)),
				Extent:    s.Health.Extent,
			})
		}
	}

	for id, c := range inv.pipeline.ComponentsAs[component.Noter]() {
		for _, note := range c.Notes() {
			list = append(list, condition.Condition{Code: condition.Remark, Component: id, Detail: note})
		}
	}

	for _, id := range inv.pipeline.ListUnconnected() {
		const detail = "it forwards to no component, so its items are not delivered"
		list = append(list, condition.Condition{Code: condition.NotConnected, Component: id, Detail: detail})
	}
	return list
}

// classifyHealth returns the code for a component that is unhealthy or has exited early, or "".
func classifyHealth(h component.Health) condition.Code {
	switch h.State {
	case component.Unhealthy:
		return cmp.Or(h.Code, condition.ComponentUnhealthy)
	case component.Exited:
		return h.Code // empty if it was stopped
	}
	return ""
}

// errorText is a message as an error.
type errorText string

// Error returns the text.
func (e errorText) Error() string { return string(e) }
