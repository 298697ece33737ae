package main

import (
	"context"
	"encoding/hex"
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/fleet/member"
	"github.com/divvy-collector/divvy/fleet/member/roster"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/internal/fleet/aside"
	"github.com/divvy-collector/divvy/internal/fleet/tap"
	"github.com/divvy-collector/divvy/internal/telemetry/volume"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/web"
)

// newReporter returns the reporter that serves the fleet API on this node.
func (c *Collector) newReporter() *report.Reporter {
	cfg := report.Config{
		Self:    c.cfg.Cluster.Node.Name,
		Cluster: c.cfg.Cluster.Node.Cluster,
		View:    c.view(),

		Describe:     c.describeNode,
		ConfigHash:   c.configHash,
		Targets:      c.listTargets,
		Summaries:    c.yieldSummaries,
		Census:       c.listCensuses,
		Costs:        c.listCosts,
		Scrapes:      c.listScrapes,
		Discovered:   c.findDiscoveredLabels,
		Origins:      c.listOrigins,
		Explain:      c.explainRelabelling,
		Histories:    c.listHistories,
		Sources:      c.listLogSources,
		Losses:       c.listLosses,
		Balances:     c.pipeline.ListBalances,
		AddVolume:    c.addVolume,
		Taps:         tap.NewHub(c.cfg.Cluster.Node.Name, c.pipeline.FindFeed),
		SampleSeries: c.sampleSeries,
		ConfigText:   c.readConfigText,
		ReadsLogs:    c.readsLogs,
		Try:          c.tryTarget,
		Registry:     c.registry,

		HasPartialTargets: c.hasPartialTargets,
	}
	if c.node != nil {
		cfg.Busy = c.adviser.Busy
		cfg.Peers = func() []report.Peer { return listPeers(c.node) }
		cfg.Watched, cfg.PublishChecksum, cfg.LookUpChecksum = c.node.Watched, c.node.PublishChecksum, c.node.LookUpChecksum
		cfg.Ask = func(ctx context.Context, node string, request []byte) ([]byte, error) {
			return c.node.Ask(ctx, node, reportKind, request)
		}
	}
	r := report.New(cfg)
	c.loads.onReload = r.Reloaded
	if c.node != nil {
		c.node.Answer(reportKind, func(ctx context.Context, from string, request []byte) ([]byte, error) {
			response, err := r.Answer(ctx, from, request)
			return c.output.secrets.Mask(response), err // the peer may have other secrets
		})
	}
	return r
}

// reportKind is the kind of the requests between reporters.
const reportKind = "report"

// describeNode returns the status report of this node.
func (c *Collector) describeNode() report.Node {
	n := report.Node{
		Name: c.cfg.Cluster.Node.Name, Addr: c.listener.Addr(), Version: currentBuild().Version,
		State: "participant", Stage: "serving", Started: c.started, From: c.started,
		Config:   c.describeConfig(),
		Problems: c.listProblems(),
		Findings: c.pipeline.Diagnose(),
		Queues:   c.listEndpoints(),
	}
	n.Load.CPU, n.Load.RSS = c.usage.read(time.Now())
	n.Load.Capacity, n.Load.Anonymous = containerMemory(), usedMemory()
	c.countSlots(&n.Load)
	if c.node != nil {
		c.describeMember(&n)
	}
	return n
}

// describeMember adds the cluster state of this node to n.
func (c *Collector) describeMember(n *report.Node) {
	location := c.topology.Location()
	n.Stage, n.Zone, n.Host, n.Locality = c.node.Stage().String(), location.Zone, location.Host, c.cfg.Cluster.Node.Locality
	n.Balance, n.UnlistedHosts = c.adviser.State(), c.listUnlistedHosts()
	n.ClockAhead = new(-c.node.Skew().Seconds())
	n.Skew = map[string]float64{}
	for name, skew := range c.node.Skews() {
		n.Skew[name] = skew.Seconds()
	}
	for _, p := range c.node.Peers() {
		if p.Self {
			n.Addr, n.State = p.Addr, p.State
			n.From, n.Until, n.AsideAt = p.Entry.From, p.Entry.Until, p.Entry.AsideAt()
			n.Instance = fmt.Sprintf("%016x", uint64(p.Entry.Instance))
		}
	}
}

// countSlots sums the slots of all components. Their metrics have the same counts, but gathering
// all metrics is slow with thousands of files.
func (c *Collector) countSlots(l *report.Load) {
	for _, census := range c.listCensuses() {
		l.SlotsServed += census.SlotsServed
		l.SlotsMissed += census.SlotsMissed
	}
}

// listPeers returns all known incarnations of the cluster's nodes, including departed ones.
func listPeers(n *member.Node) []report.Peer {
	peers, entries := n.Peers(), n.Entries()
	list, alive := make([]report.Peer, 0, len(entries)), make(map[roster.Instance]bool, len(peers))
	for _, p := range peers {
		peer := convertEntry(p.Entry)
		peer.Name, peer.Addr, peer.State = p.Name, p.Addr, p.State
		peer.Self, peer.Foreign = p.Self, p.Entry.Instance == 0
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
func convertEntry(e roster.Entry) report.Peer {
	return report.Peer{
		Name: e.Name, Addr: e.Addr, Instance: fmt.Sprintf("%016x", uint64(e.Instance)),
		From: e.From, Until: e.Until, Down: e.Down, DownAt: e.DownAt,
		Aside: aside.Describe(e.Aside), AsideAt: e.AsideAt(),
	}
}

// listProblems returns the problems of this node, one sentence each.
func (c *Collector) listProblems() []string {
	var list []string
	if c.node != nil {
		list = splitErrorMessages(c.node.Health())
		if problem := c.monitor.Problem(); problem != "" {
			list = append(list, problem)
		}
		if c.topology.IsSettled() || c.node.Stage() != roster.Viewing {
			list = append(list, splitErrorMessages(c.topology.Problem())...)
		}
	}
	for _, s := range c.pipeline.Components() {
		if s.Health.State == component.Unhealthy || s.Health.State == component.Exited && s.Health.Message != pipeline.Stopped {
			list = append(list, s.ID+" is "+s.Health.State.String()+": "+formatOneLine(errorText(s.Health.Message)))
		}
	}
	return list
}

// errorText is a message as an error.
type errorText string

// Error returns the text.
func (e errorText) Error() string { return string(e) }

// splitErrorMessages returns the message of each error that err joins.
func splitErrorMessages(err error) []string {
	if err == nil {
		return nil
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		var list []string
		for _, e := range joined.Unwrap() {
			list = append(list, splitErrorMessages(e)...)
		}
		return list
	}
	return []string{err.Error()}
}

// listTargets returns the targets of all components.
func (c *Collector) listTargets() []status.Target {
	var list []status.Target
	for id, s := range pipeline.ComponentsAs[component.Scraper](c.pipeline) {
		from := len(list)
		list = append(list, s.Targets()...)
		for i := range list[from:] {
			list[from+i].Component = id
		}
	}
	return list
}

// yieldSummaries yields the targets of all components, in short where a component offers that.
func (c *Collector) yieldSummaries(yield func(status.Target) bool) {
	for id, s := range pipeline.ComponentsAs[component.Scraper](c.pipeline) {
		var targets iter.Seq[status.Target]
		if summarizer, ok := s.(component.Summarizer); ok {
			targets = summarizer.Summaries
		} else {
			targets = slices.Values(s.Targets())
		}
		for t := range targets {
			if t.Component = id; !yield(t) {
				return
			}
		}
	}
}

// listCensuses returns a summary of the targets of each component.
func (c *Collector) listCensuses() []status.Census {
	var list []status.Census
	for id, s := range pipeline.ComponentsAs[component.Scraper](c.pipeline) {
		census := s.Census()
		census.Component = id
		list = append(list, census)
	}
	return list
}

// listCosts returns the costs of the targets of all components.
func (c *Collector) listCosts() []status.Cost {
	var list []status.Cost
	for _, w := range pipeline.ComponentsAs[component.Weigher](c.pipeline) {
		list = append(list, w.Costs()...)
	}
	return list
}

// listScrapes returns the recent scrapes of a target by this node.
func (c *Collector) listScrapes(id string, key owner.Key) []status.Scrape {
	s, ok := pipeline.ComponentAs[component.Scraper](c.pipeline, id)
	if !ok {
		return nil
	}
	return s.Scrapes(key)
}

// findDiscoveredLabels returns the labels with which a target was discovered.
func (c *Collector) findDiscoveredLabels(id string, key owner.Key) (telemetry.Labels, bool) {
	s, ok := pipeline.ComponentAs[component.Scraper](c.pipeline, id)
	if !ok {
		return telemetry.Labels{}, false
	}
	return s.Discovered(key)
}

// listOrigins returns the discovered labels of the targets that wanted selects.
func (c *Collector) listOrigins(id string, wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels {
	s, ok := pipeline.ComponentAs[component.Scraper](c.pipeline, id)
	if !ok {
		return nil
	}
	return s.Origins(wanted)
}

// explainRelabelling traces the selected targets through the relabelling rules of all components.
func (c *Collector) explainRelabelling(wanted func(before, after telemetry.Labels) bool) []status.Relabelling {
	var list []status.Relabelling
	for _, r := range pipeline.ComponentsAs[component.Relabeller](c.pipeline) {
		list = append(list, r.Explain(wanted)...)
	}
	return list
}

// listLogSources returns the log sources of all components.
func (c *Collector) listLogSources() []status.Source {
	var list []status.Source
	for id, r := range pipeline.ComponentsAs[component.Reader](c.pipeline) {
		from := len(list)
		list = append(list, r.Sources()...)
		for i := range list[from:] {
			list[from+i].Component = id
		}
	}
	return list
}

func (c *Collector) readsLogs() bool {
	for range pipeline.ComponentsAs[component.Reader](c.pipeline) {
		return true
	}
	return false
}

// listLosses returns the counts of dropped log lines of all components.
func (c *Collector) listLosses() []status.Loss {
	var list []status.Loss
	for id, l := range pipeline.ComponentsAs[component.LossReporter](c.pipeline) {
		for _, loss := range l.Losses() {
			loss.Component = id
			list = append(list, loss)
		}
	}
	return list
}

// addVolume adds the data that a component sends to b, or that of all components.
func (c *Collector) addVolume(b *volume.Builder, only string) {
	for id, source := range pipeline.ComponentsAs[component.VolumeSource](c.pipeline) {
		if only == "" || only == id {
			source.AddVolume(b)
		}
	}
}

// listEndpoints returns the delivery endpoints of all components.
func (c *Collector) listEndpoints() []status.Endpoint {
	list := []status.Endpoint{}
	for id, d := range pipeline.ComponentsAs[component.Deliverer](c.pipeline) {
		for _, e := range d.Endpoints() {
			e.Component = id
			list = append(list, e)
		}
	}
	return list
}

// listHistories returns the last hour of all endpoints.
func (c *Collector) listHistories() []report.History {
	list := []report.History{}
	for id, d := range pipeline.ComponentsAs[component.Deliverer](c.pipeline) {
		for _, e := range d.Endpoints() {
			list = append(list, report.History{Component: id, Endpoint: e.Name, Points: d.History(e.Name)})
		}
	}
	return list
}

// A loadStatus records the results of configuration loads. It is safe for concurrent use.
type loadStatus struct {
	mu       sync.Mutex
	onReload func(error) // called for each load after the first successful one
	last     time.Time   // time of the last successful load; zero if there was none
	err      string      // error of the last load, on one line; "" on success
}

func (l *loadStatus) recordLoad(now time.Time, err error) {
	if err != nil {
		err = errorText(web.HidePasswords([]byte(formatOneLine(err))))
	}
	l.mu.Lock()
	isReload := !l.last.IsZero()
	if l.err = ""; err != nil {
		l.err = err.Error()
	} else {
		l.last = now
	}
	l.mu.Unlock()
	if isReload {
		l.onReload(err)
	}
}

// configHash returns the hash of the running configuration.
func (c *Collector) configHash() string {
	sum := pipeline.Hash(c.loadedSources())
	return hex.EncodeToString(sum[:])
}

// describeConfig returns the hashes and load status of the running configuration.
func (c *Collector) describeConfig() report.Configuration {
	out := report.Configuration{Hash: c.configHash(), Files: map[string]string{}, Components: c.pipeline.Fingerprints()}
	out.Loaded, out.Err = c.loads.lastResult()
	for name, text := range c.loadedSources() {
		sum := pipeline.Hash(map[string][]byte{name: text})
		out.Files[filepath.Base(name)] = hex.EncodeToString(sum[:8])
	}
	return out
}

// lastResult returns when the running configuration was loaded, and the error of the last load if
// it failed.
func (l *loadStatus) lastResult() (at time.Time, err string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last, l.err
}
