package sim

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

// Target i runs on host i mod Config.Hosts, and so does the node whose name ends in i. Host i is
// in zone i mod 3. A node serves a slot only if it has listed the pods of the target's host.

const (
	listHost = 2 * time.Second // the time to list the pods of some hosts
	listAll  = 8 * time.Second // the same for all hosts, which is longer than a lead
	linger   = 25 * time.Second
)

// hostLayout has the hosts of a World, and the settings of the processes that start next.
type hostLayout struct {
	hosts    []string
	topology owner.Topology
	locality owner.Locality
	shares   bool
}

func nameZone(host int) string { return fmt.Sprint("zone-", host%3) }

// newTopology returns the names and the zones of n hosts.
func newTopology(n int) (hosts []string, t owner.Topology) {
	zones := map[string]string{}
	for i := range n {
		hosts = append(hosts, fmt.Sprint("host-", i))
		zones[hosts[i]] = nameZone(i)
	}
	return hosts, owner.NewTopology(zones)
}

func (w *World) placeTargets() {
	w.places.hosts, w.places.topology = newTopology(w.cfg.Hosts)
	if w.cfg.Hosts == 0 {
		return
	}

	for i := range w.entries {
		w.entries[i].Place = owner.NewPlace(owner.Location{Host: w.places.hosts[i%w.cfg.Hosts], IsPod: true})
	}
}

// assignLocation gives a new process its zone, host and locality.
func (w *World) assignLocation(cfg roster.Config) roster.Config {
	if w.cfg.Hosts == 0 {
		return cfg
	}

	number, _ := strconv.Atoi(cfg.Name[strings.LastIndexByte(cfg.Name, '-')+1:])
	cfg.Zone = nameZone(number)
	cfg.Host = w.places.hosts[number%w.cfg.Hosts]
	cfg.Features = roster.NewFeatures(w.places.locality)
	return cfg
}

// podWatches is the discovery of one node.
type podWatches struct {
	shares   bool
	selector owner.HostSelector
	listed   map[string]time.Time // when the list of each watched host arrives
}

func (n *Node) startWatching() {
	if n.w.cfg.Hosts == 0 {
		return
	}
	n.roster.SetTopology(n.w.places.topology)
	n.SetSharing(n.w.places.shares)
}

// becomeReady marks the node ready once it has listed the pods that it watches.
func (n *Node) becomeReady() {
	if n.w.cfg.Hosts == 0 {
		n.roster.Ready(n.clock())
		return
	}

	isReady := false
	n.runEvery(tickEvery, func() {
		n.chooseHosts()
		n.discoverTargets()
		n.serveRound()

		if !isReady && !slices.ContainsFunc(slices.Collect(maps.Values(n.pods.listed)), n.w.now.Before) {
			isReady = true
			n.roster.Ready(n.clock())
		}
	})
}

// SetSharing reloads a configuration with or without shared discovery.
func (n *Node) SetSharing(shares bool) {
	n.pods.shares = shares
	n.roster.SetSharing(n.clock(), shares)
}

func (n *Node) chooseHosts() {
	hosts := n.w.places.hosts
	took := listAll
	if n.pods.shares {
		in := owner.HostInput{
			Self:   n.Name,
			View:   n.roster.Preview(n.clock()),
			Hosts:  slices.Values(hosts),
			Linger: linger,
		}
		if s := n.pods.selector.Select(n.clock(), in); s.IsShared {
			hosts = s.Hosts
			took = listHost
		}
	}

	listed := make(map[string]time.Time, len(hosts))
	for _, host := range hosts {
		listed[host] = n.pods.listed[host]
		if listed[host].IsZero() {
			listed[host] = n.w.now.Add(took)
		}
	}
	n.pods.listed = listed
}

// selectDiscovered returns the entries that the node has discovered.
func (n *Node) selectDiscovered(entries []schedule.Entry) []schedule.Entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e schedule.Entry) bool { return !n.hasDiscovered(n.w.index[e.Key]) })
}

// hasDiscovered reports whether the node has discovered a target.
func (n *Node) hasDiscovered(target int) bool {
	if n.w.cfg.Hosts == 0 {
		return true
	}
	at, ok := n.pods.listed[n.w.places.hosts[target%n.w.cfg.Hosts]]
	return ok && !n.w.now.Before(at)
}
