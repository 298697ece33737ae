package fleettest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Process holds the data of one node, and carries its requests.
type Process struct {
	Name    string
	View    *cell.Cell[owner.View]
	Watched func() []string // nil: the node polls all peers
	Stopped atomic.Bool     // it does not respond

	// The test sets these functions to the code under test.
	OnRun     func(ctx context.Context)
	OnRequest func(ctx context.Context, peer string, body []byte) ([]byte, error)

	network   map[string]*Process
	isPartial bool

	Mu               sync.Mutex
	Listed           []status.Target
	DiscoveredLabels map[owner.Key]telemetry.Labels
	PastScrapes      []status.Scrape // of each target; nil: only its last one
	Peers            []fleet.Peer
	Status           fleet.Node
	Hash             string // of its configuration
	Requests         int    // number received
	IsClustered      bool   // it shares its targets with its peers
	changed          time.Time
}

// NewEnv returns the Env of the node, without a Registry.
func (p *Process) NewEnv() fleet.Env {
	return fleet.Env{Self: p.Name, View: p.View, Peers: p.clonePeers, ConfigHash: p.configHash}
}

// NewPoller returns a Poller that reaches the other nodes of the Cluster.
func (p *Process) NewPoller() *poll.Poller {
	return poll.New(poll.Config{Env: p.NewEnv(), Ask: p.Send, Watched: p.Watched})
}

// Serve sets OnRequest to a function that decodes each request for answer.
func (p *Process) Serve(answer func(context.Context, poll.Request) (any, error)) {
	p.OnRequest = func(ctx context.Context, peer string, body []byte) ([]byte, error) {
		return poll.Serve(ctx, peer, body, answer)
	}
}

// HasPartialTargets implements targets.Config.HasPartialTargets.
func (p *Process) HasPartialTargets(string) bool { return p.isPartial }

// Describe returns Status.
func (p *Process) Describe() fleet.Node {
	p.Mu.Lock()
	defer p.Mu.Unlock()
	return p.Status
}

func (p *Process) configHash() string {
	p.Mu.Lock()
	defer p.Mu.Unlock()
	return p.Hash
}

// ListTargets implements targets.Config.List.
func (p *Process) ListTargets() []status.Target {
	p.Mu.Lock()
	defer p.Mu.Unlock()
	return slices.Clone(p.Listed)
}

// ListTargetSummaries implements targets.Config.TargetSummary.
func (p *Process) ListTargetSummaries() []status.TargetSummary {
	p.Mu.Lock()
	defer p.Mu.Unlock()
	c := status.TargetSummary{Component: Component, Clustered: true, Count: len(p.Listed), Interval: Interval, Changed: p.changed}
	for _, t := range p.Listed {
		c.Clustered = t.Clustered
		c.Digest = c.Digest.Add(t.Key)
	}
	return []status.TargetSummary{c}
}

func (p *Process) clonePeers() []fleet.Peer {
	p.Mu.Lock()
	defer p.Mu.Unlock()
	return slices.Clone(p.Peers)
}

// FindDiscovered implements targets.Config.Discovered.
func (p *Process) FindDiscovered(_ string, key owner.Key) (telemetry.Labels, bool) {
	p.Mu.Lock()
	defer p.Mu.Unlock()
	found, ok := p.DiscoveredLabels[key]
	return found, ok
}

// ListOrigins implements targets.Config.Origins.
func (p *Process) ListOrigins(_ string, wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels {
	p.Mu.Lock()
	defer p.Mu.Unlock()
	discovered := maps.Clone(p.DiscoveredLabels)
	maps.DeleteFunc(discovered, func(key owner.Key, _ telemetry.Labels) bool { return !wanted(key) })
	return discovered
}

// ListScrapes implements targets.Config.Scrapes.
func (p *Process) ListScrapes(_ string, key owner.Key) []status.Scrape {
	p.Mu.Lock()
	defer p.Mu.Unlock()
	if p.PastScrapes != nil {
		return p.PastScrapes
	}
	for _, t := range p.Listed {
		if t.Key == key && !t.At.IsZero() {
			return []status.Scrape{t.Scrape}
		}
	}
	return nil
}

// Send implements poll.Config.Ask. A request takes a millisecond.
func (p *Process) Send(ctx context.Context, node string, body []byte) ([]byte, error) {
	other := p.network[node]
	if other == nil {
		return nil, errors.New("connection refused")
	}
	other.Mu.Lock()
	stopped := other.Stopped.Load()
	other.Requests++
	other.Mu.Unlock()
	if stopped {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	<-time.After(time.Millisecond)
	return other.OnRequest(ctx, p.Name, body)
}

// SetTargets replaces the node's targets, each given as "host:port label=value …". Owned targets
// get a successful scrape.
func (p *Process) SetTargets(targets ...string) {
	p.Mu.Lock()
	defer p.Mu.Unlock()
	p.changed = time.Now()
	p.Listed = nil
	p.DiscoveredLabels = map[owner.Key]telemetry.Labels{}
	for _, text := range targets {
		words := strings.Fields(text)
		b := labels.NewBuilder(labels.FromStrings("__address__", words[0], "__meta_node", p.Name))
		for _, w := range words[1:] {
			name, value, _ := strings.Cut(w, "=")
			b.Set(name, value)
		}
		discovered := b.Labels()
		key := owner.TargetKey(discovered)
		p.DiscoveredLabels[key] = discovered
		url := "http://" + words[0] + "/metrics"
		if sig := discovered.Get("__param_sig"); sig != "" {
			url += "?sig=" + sig
		}
		t := status.Target{
			Component: Component,
			Key:       key,
			Fetch:     owner.FetchKey(discovered),
			Job:       "j",
			URL:       url,
			Interval:  Interval,
			Clustered: p.IsClustered,
			Health:    status.Unknown,
			Labels:    labels.FromStrings("instance", discovered.Get("instance"), "job", "j"),
		}
		if m, ok := t.Owner(p.View.Load(), time.Now()); !p.IsClustered || (ok && m.Name == p.Name) {
			t.Health = status.Up
			t.Scrape = status.Scrape{At: time.Now(), Slot: time.Now(), Duration: time.Millisecond, Bytes: 1000, Samples: 10, Kept: 10}
		}
		p.Listed = append(p.Listed, t)
	}
}

// Scrape simulates a scrape of the node's owned targets. The first n of all targets fail.
func (p *Process) Scrape(n int) {
	p.Mu.Lock()
	defer p.Mu.Unlock()
	for i := range p.Listed {
		t := &p.Listed[i]
		m, ok := t.Owner(p.View.Load(), owner.NextSlot(t.Key, t.Interval, time.Now()))
		isOwner := ok && m.Name == p.Name && !m.Peer
		if t.Clustered && !isOwner {
			continue
		}
		t.Health = status.Up
		t.Scrape = status.Scrape{Slot: time.Now(), At: time.Now(), Duration: time.Millisecond}
		if i < n {
			t.Health = status.Down
			t.Err = "connection refused"
			t.Cause = t.Err
		}
	}
}

// ListPods sets the node's targets to the pods of its hosts that isFound accepts.
func (p *Process) ListPods(isFound func(pod int) bool) {
	var found []string
	for pod, target := range NewAddresses(SharedPods) {
		if isFound(pod) {
			found = append(found, fmt.Sprintf("%s %s=%s", target, owner.PodHostLabel, NameHost(pod)))
		}
	}
	p.SetTargets(found...)
	p.Mu.Lock()
	defer p.Mu.Unlock()
	for i := range p.Listed {
		p.Listed[i].Place = owner.PlaceOf(p.DiscoveredLabels[p.Listed[i].Key])
	}
	p.Listed = slices.DeleteFunc(p.Listed, func(t status.Target) bool {
		first, _ := p.View.Load().OwnerOf(t.Locator(), time.Now())
		second, _ := p.View.Load().SuccessorOf(t.Locator(), time.Now())
		return p.Name != first.Name && p.Name != second.Name
	})
}
