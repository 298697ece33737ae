package report

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/fleet/tap"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// Config holds the data sources of a Reporter. The functions return data from memory and must be
// safe for concurrent use. A nil function provides no data.
type Config struct {
	Self    string                 // this node's name in View
	Cluster string                 // name of the cluster
	View    *cell.Cell[owner.View] // determines the owner of each target

	Describe   func() Node   // this node; the Reporter sets Targets, Events, Problems and Notes
	ConfigHash func() string // of the running configuration
	Targets    func() []status.Target

	// Summaries is like Targets, but omits job, URL and labels if a peer scrapes the target. If it
	// is nil, it is derived from Targets.
	Summaries iter.Seq[status.Target]

	TargetSummary func() []status.TargetSummary // of the components that have targets; nil: derived from Targets
	Costs         func() []status.Cost          // of the targets that this node has scraped
	Scrapes       func(component string, key owner.Key) []status.Scrape
	Discovered    func(component string, key owner.Key) (telemetry.Labels, bool)
	Origins       func(component string, wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels
	Explain       func(wanted func(before, after telemetry.Labels) bool) []status.Relabelling
	Queues        func() []status.Endpoint // as in Describe, but cheaper
	Histories     func() []History         // of all endpoints
	Sources       func() []status.Source   // of logs
	Losses        func() []status.Loss     // of logs

	Balances     func(accounting.Query) []accounting.Balance
	AddVolume    func(b *volume.Builder, component string) // of that component, or of all
	Taps         *tap.Hub
	SampleSeries func(limit int) []volume.Sample
	ConfigText   func() configdiff.Block // without secrets
	ReadsLogs    func() bool             // whether a component has Sources

	// Snapshots yields the active series of that component, or of all, with the component's ID.
	Snapshots func(component string) iter.Seq2[string, volume.Snapshot]

	// Fingerprints returns the sets of the unshared targets of all components.
	Fingerprints func() []duplicates.Set

	// HasPartialTargets reports whether a component gets its targets from shared discovery.
	HasPartialTargets func(component string) bool

	// IsHostDeleted reports whether the Kubernetes node with an owner.HostKey has been deleted.
	IsHostDeleted func(owner.Key) bool

	// Abandoned returns Node.Abandoned, and is cheaper than Describe.
	Abandoned func() []status.AbandonedQueue

	// IsRelay reports whether a component sends its items to the nodes of this cluster.
	IsRelay func(component string) bool

	// Try fetches a target once from this node, and discards the response.
	Try func(ctx context.Context, component string, key owner.Key) status.Scrape

	// Follow returns this node's part of Why. Like Try, it may send requests to targets.
	Follow func(context.Context, explain.Query) explain.Report

	Peers func() []Peer                                                       // all known incarnations of nodes
	Ask   func(ctx context.Context, node string, body []byte) ([]byte, error) // calls Answer on a peer

	// Watched returns the names of the peers that this node polls at rest in a cluster of more than
	// 16 nodes. These links must connect all nodes. If it is nil, the node polls all peers.
	Watched func() []string

	// PublishChecksum sends a value to the nodes that watch this one. LookUpChecksum returns that
	// of a watched peer, or 0 if it is not known. If they are nil, the node also polls a cluster at
	// rest.
	PublishChecksum func(sum uint64)
	LookUpChecksum  func(node string) uint64

	// Busy returns the nodes that the loans with the given effective time relieve, busiest first.
	Busy func(date time.Time) []string

	// History is the result of EncodeHistory or EncodeCheckpoint in the previous process of this node.
	History []byte

	Registry prometheus.Registerer // of divvy_fleet_…; nil: there are no metrics
	Now      func() time.Time      // wall clock; nil: time.Now
}

// A Peer is the membership state of one incarnation of a node, which may be this one.
type Peer struct {
	Name      string
	Addr      string // host:port
	State     string // viewer, participant or terminating
	Instance  string // of its process
	Self      bool   // it is this process
	Foreign   bool   // it does not run divvy, so it cannot be polled
	Gone      bool   // it has departed
	Displaced bool   // another process has its name

	From, Until time.Time // the period in which it serves, as far as announced
	Down        bool      // it was found dead
	DownAt      time.Time // the end of its service, shortly before its last proof of life
	Aside       string    // the reason why it stands aside; "": it does not
	AsideAt     time.Time // the effective time of Aside

	// These fields are set by timeline.update.
	lastPhase  phase
	returnedAt time.Time // when it last turned out to be alive after a reported death
}

const (
	// requestTimeout limits the wait for a peer, so that a frozen node does not block the report on
	// the others.
	requestTimeout = 2 * time.Second

	// cacheTTL is how long a result is reused, so that ten open pages do not cause ten times the
	// work.
	cacheTTL = time.Second

	// maxStaleAge is the age up to which a stale result is better than waiting, as in the header of
	// each page.
	maxStaleAge = 6 * time.Second
)

// A Reporter reports on the whole fleet from this node. It is safe for concurrent use.
type Reporter struct {
	cfg Config

	// The package comment describes the parts.
	poller         *poller
	local          *localTargets
	briefs         *briefExchange
	configDiffs    *configDiffCache
	duplicates     *duplicateFinder
	outages        *outageTracker
	outageExchange *outageExchange
	pager          *targetPager
	table          *tableLoader
	trials         *trialRunner
	logs           *logReporter
	volume         *volumeMeter
	proposer       *proposer
	losses         *lossTracker
	delays         *delayTracker
	stranded       *strandedTracker
	timeline       *timeline
	problemLog     problemLog

	earlier savedHistory // of the previous process
	started time.Time
	copies  copyStore

	lastCheck  *cell.Cell[checkResult] // set by Run
	nodes      cachedValue[pollResult[Node]]
	jobs       cachedValue[[]Job]
	signals    cachedValue[Signals]
	eventLists cachedValue[[][]Event] // events of each node
	refresh    chan struct{}          // signals Run to poll the nodes again
}

// New returns a Reporter. It sends no request until a method is called.
func New(cfg Config) *Reporter {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}

	r := &Reporter{cfg: cfg, lastCheck: cell.New(checkResult{}), refresh: make(chan struct{}, 1)}
	r.started = cfg.Now()
	r.earlier = decodeHistory(cfg.History, cfg.Now())
	r.copies.copies = keepLatestCopies(r.earlier.Copies, cfg.Now())
	r.createParts()

	if cfg.Registry != nil {
		cfg.Registry.MustRegister(newFleetCollector(r.lastCheck), newLoadCollector(&r.cfg))
	}
	return r
}

// createParts creates each part after the parts that it uses.
func (r *Reporter) createParts() {
	cfg := &r.cfg
	r.poller = &poller{cfg: cfg}
	r.timeline = &timeline{busy: cfg.Busy}
	r.outages = newOutageTracker()
	r.losses = &lossTracker{}
	r.delays = &delayTracker{}
	r.stranded = &strandedTracker{poller: r.poller, timeline: r.timeline, started: r.started}
	r.volume = &volumeMeter{cfg: cfg}
	r.proposer = &proposer{meter: r.volume, poller: r.poller}

	r.local = &localTargets{cfg: cfg, outages: r.outages}
	r.configDiffs = &configDiffCache{cfg: cfg, poller: r.poller}
	r.duplicates = &duplicateFinder{cfg: cfg, poller: r.poller}
	r.trials = &trialRunner{cfg: cfg, poller: r.poller}
	r.logs = &logReporter{cfg: cfg, poller: r.poller, timeline: r.timeline}

	r.briefs = &briefExchange{
		cfg:      cfg,
		poller:   r.poller,
		local:    r.local,
		outages:  r.outages,
		overview: cell.New(overview{}),
	}
	r.outageExchange = &outageExchange{
		cfg:        cfg,
		poller:     r.poller,
		outages:    r.outages,
		arePeersUp: r.briefs.peersAreUp.Load,
	}

	r.table = &tableLoader{cfg: cfg, poller: r.poller, local: r.local, timeline: r.timeline}
	r.pager = &targetPager{
		cfg:      cfg,
		poller:   r.poller,
		local:    r.local,
		outages:  r.outages,
		timeline: r.timeline,
		table:    r.table,
	}
}

// Node returns the status of this node.
func (r *Reporter) Node() Node {
	n := r.describeSelf()
	n.Jobs = r.jobs.getThrottled(r.cfg.Now(), cacheTTL, r.countJobs)
	return n
}

// describeSelf returns the status of this node without its jobs, and records its problems as events.
func (r *Reporter) describeSelf() Node {
	n := Node{Name: r.cfg.Self}
	if r.cfg.Describe != nil {
		n = r.cfg.Describe()
	}

	check := r.lastCheck.Load()
	n.Pairs = check.pairs
	if check.scope == largeCluster {
		n.Coverage = check.coverage
		n.Drift = check.drift
	}

	inv := r.local.loadSummary()
	n.Targets = r.local.markPartial(inv.digests())
	n.Conditions = slices.Concat(n.Conditions, listLoopbackNotes(inv, r.poller.listPeers()))
	inv.copyLoadTo(&n.Load)
	n.Down = r.local.groupFailing()
	n.Events = r.timeline.listRecentEvents(r.cfg.Now())
	n.Removed = r.listRemovedNodes()

	if n.Config.Hash == "" && r.cfg.ConfigHash != nil {
		n.Config.Hash = r.cfg.ConfigHash()
	}
	n.FollowsChange = r.followsChange(&n)
	r.addProblems(&n, r.cfg.Now())
	n.Stranded = r.stranded.listBacklogs()

	n.Queues = nonNil(n.Queues)
	if n.Skew == nil {
		n.Skew = map[string]float64{}
	}

	r.recordProblems(n)
	return n
}

// addProblems adds the problems that the Reporter finds to the ones that n has from Config.Describe.
func (r *Reporter) addProblems(n *Node, now time.Time) {
	r.observeQueues(n.Queues, now)
	delivery := listDeliveryProblems(n, now)
	r.delays.setStarts(delivery)

	n.Conditions = mergeDiskFaults(n.Conditions, n.Queues)
	n.Conditions = r.logs.splitLogFaults(n.Conditions)
	summaries, notes := summariseConditions(n, now)
	n.Notes = notes

	described := slices.Concat(summaries, n.Details)
	n.Details = slices.Concat(
		dropRedundantProblems(described, n.Queues, now),
		r.losses.listSkipProblems(n, now),
		delivery,
		listAbandonedProblems(n.Abandoned),
		listReadLagProblems(r.logs.listSources(), now),
		listConfigProblems(n),
	)

	n.Findings = slices.Concat(n.Findings, r.losses.listDiscarded(n, now))

	// The findings come first, because 0.6.0 skips them by their number.
	n.Problems = nonNil(describeFindings(n.Findings))
	for _, p := range n.Details {
		n.Problems = append(n.Problems, p.Text)
	}
}

// Fleet returns the status of all nodes and the results derived from it. It takes as long as the
// slowest node, at most two seconds.
func (r *Reporter) Fleet(ctx context.Context) Fleet {
	polled := r.nodes.get(r.cfg.Now(), cacheTTL, func() pollResult[Node] {
		ctx := detachContext(ctx)
		polled := pollAll(ctx, r.poller, request{Want: wantNode}, r.Node)
		r.configDiffs.fetchDifferences(ctx, updateDrift(r.findCheck(polled).drift, polled.values()), polled.values())
		r.duplicates.update(ctx, polled.values())
		return polled
	})
	return r.buildFleet(polled)
}

// Problems returns the problems of the fleet from the last poll. It waits for a new poll only if
// the last one is at least six seconds old.
func (r *Reporter) Problems(ctx context.Context) []Problem {
	polled, age := r.nodes.peek(r.cfg.Now())
	if age >= maxStaleAge {
		return r.Fleet(ctx).Problems
	}

	if age >= cacheTTL {
		syncs.Notify(r.refresh)
	}
	return r.buildFleet(polled).Problems
}

// buildFleet merges the nodes' responses with the result of the last check.
func (r *Reporter) buildFleet(polled pollResult[Node]) Fleet {
	found := r.findCheck(polled)
	f := Fleet{
		At:       r.cfg.Now(),
		Asked:    r.cfg.Self,
		Cluster:  r.cfg.Cluster,
		Loans:    listActiveLoans(r.cfg.View.Load(), r.cfg.Now()),
		Nodes:    polled.values(),
		Silent:   nonNil(polled.silent),
		Quorum:   quorumOf(r.cfg.View.Load(), r.cfg.Now()),
		Coverage: nonNil(found.coverage),
		Drift:    describeDrift(updateDrift(found.drift, polled.values()), polled.values()),
		Verdict:  []string{},
		Problems: []Problem{},
	}
	slices.SortFunc(f.Nodes, func(a, b Node) int { return cmp.Compare(a.Name, b.Name) })

	if view := r.cfg.View.Load(); view.Size(f.At) > 0 {
		f.Locality = view.Locality(f.At)
		f.SharesDiscovery = view.SharesDiscovery(f.At)
	}

	f.Coverage = mergePartial(f.Coverage, f.Nodes)
	f.Backlogs = append(mergeBacklogs(f.Nodes), listAbandonedBacklogs(f.Nodes, f.At)...)
	judgeLostNodes(&f)
	r.configDiffs.addTo(&f)

	others := slices.Concat(r.duplicates.listProblems(), f.ListOutdatedProblems())
	f.addToVerdict(listProblems(&f, others...)...)
	return f
}

// Targets returns the targets that q selects, across all components and nodes. It fails if q is
// invalid.
func (r *Reporter) Targets(ctx context.Context, q Query) (Page, error) {
	match, err := q.compile()
	if err != nil {
		return Page{}, err
	}
	return r.pager.loadPage(ctx, match), nil
}

// Events returns the merged events of all nodes, oldest first.
func (r *Reporter) Events(ctx context.Context) []Event {
	lists := r.eventLists.get(r.cfg.Now(), cacheTTL, func() [][]Event {
		return pollAll(detachContext(ctx), r.poller, request{Want: wantEvents}, r.listLocalEvents).values()
	})
	return mergeEvents(lists...)
}

// Reloaded records a configuration reload on this node. err is not nil if the configuration was
// rejected.
func (r *Reporter) Reloaded(err error) {
	e := Event{At: r.cfg.Now(), Seen: r.cfg.Self, Node: r.cfg.Self, Moved: -1, Kind: eventReloaded}
	e.Text = e.Node + " runs a new configuration"
	if err != nil {
		e.Kind = eventRefused
		e.Text = fmt.Sprintf("%s rejected a new configuration and keeps the previous one: %s", e.Node, err)
	}
	r.timeline.addEvents(e)
}

// nonNil replaces a nil slice with an empty one, which JSON encodes as [] instead of null.
func nonNil[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}
