package traffic

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
)

const (
	// maxFingerprints is the number of hashes that all nodes together send for one scope, about 2 MB. It
	// makes the comparison exact for as many targets, if they are spread evenly.
	maxFingerprints = 100_000

	// duplicatesTTLPerNode limits the rate of requests while a page is open.
	duplicatesTTLPerNode = 200 * time.Millisecond
)

// A DuplicateFinder compares the unshared targets of the nodes whenever a user asks for the status. It is
// safe for concurrent use.
type DuplicateFinder struct {
	cfg    *Config
	poller *poll.Poller

	local    poll.Cached[[]duplicates.Set]
	problems poll.Cached[[]fleet.Problem]
}

// sampleSets returns this node's sets, each with at most limit hashes.
func (d *DuplicateFinder) sampleSets(limit int) (sets []duplicates.Set) {
	if d.cfg.Fingerprints == nil {
		return nil
	}

	for _, s := range d.local.GetThrottled(d.cfg.Now(), poll.CacheTTL, d.cfg.Fingerprints) {
		sets = append(sets, s.Sample(limit))
	}
	return sets
}

// Update polls the nodes that have unshared targets, unless the last result is recent.
func (d *DuplicateFinder) Update(ctx context.Context, nodes []fleet.Node) {
	hosts := findUnsharedHosts(nodes)
	ttl := time.Duration(len(hosts)) * duplicatesTTLPerNode

	d.problems.Get(d.cfg.Now(), ttl, func() []fleet.Problem {
		if len(hosts) < 2 || d.cfg.Fingerprints == nil {
			return nil
		}

		peers := slices.DeleteFunc(d.cfg.ListLivePeers(), func(p fleet.Peer) bool { return hosts[p.Name] == "" })
		req := poll.Request{Want: poll.WantFingerprints, Limit: maxFingerprints / len(hosts)}
		polled := poll.Peers(ctx, d.poller, peers, req, func() []duplicates.Set { return d.sampleSets(req.Limit) })
		return listDuplicateProblems(polled.Responses, hosts)
	})
}

// ListProblems returns the result of the last update.
func (d *DuplicateFinder) ListProblems() []fleet.Problem {
	list, _ := d.problems.Peek(d.cfg.Now())
	return list
}

// findUnsharedHosts returns the host of each node with unshared targets. It omits nodes that are stopping,
// since their replacements may run already.
func findUnsharedHosts(nodes []fleet.Node) map[string]string {
	hosts := map[string]string{}
	for i := range nodes {
		n := &nodes[i]
		hasUnshared := slices.ContainsFunc(n.Targets, func(d fleet.Digest) bool { return !d.Clustered })
		if hasUnshared && n.Until.IsZero() {
			hosts[n.Name] = fleet.FindHost(n.Addr)
		}
	}
	return hosts
}

// A duplicate describes the targets of a component that several nodes send.
type duplicate struct {
	count     int
	nodes     []string
	isCertain bool // the final labels and the receivers were compared
	isLocal   bool // see duplicates.Target
}

// listDuplicateProblems returns a problem or a note for each component whose series several nodes send.
func listDuplicateProblems(responses []poll.Response[[]duplicates.Set], hosts map[string]string) (list []fleet.Problem) {
	byComponent := map[string][]duplicate{}
	for key, sets := range groupFingerprints(responses, hosts) {
		d := duplicate{isCertain: key.Receiver != duplicates.Receiver{}, isLocal: key.IsLocal}
		d.count, d.nodes = duplicates.Compare(sets)
		if d.count > 0 {
			byComponent[key.Component] = append(byComponent[key.Component], d)
		}
	}

	for _, id := range slices.Sorted(maps.Keys(byComponent)) {
		list = append(list, mergeDuplicates(byComponent[id]).toProblem(id))
	}
	return list
}

// A fingerprintGroup identifies the sets that reach one receiver.
type fingerprintGroup struct {
	duplicates.Scope
	host string // of a receiver with a loopback address
}

// groupFingerprints returns the sets of each group, by node.
func groupFingerprints(
	responses []poll.Response[[]duplicates.Set], hosts map[string]string,
) map[fingerprintGroup]map[string]duplicates.Set {
	groups := map[fingerprintGroup]map[string]duplicates.Set{}
	for _, r := range responses {
		if hosts[r.Node] == "" {
			continue
		}

		for _, s := range r.Value {
			key := fingerprintGroup{Scope: s.Scope}
			if s.Receiver.IsLoopback {
				key.host = hosts[r.Node]
			}

			if groups[key] == nil {
				groups[key] = map[string]duplicates.Set{}
			}
			groups[key][r.Node] = s
		}
	}
	return groups
}

// mergeDuplicates merges the groups of a component, or only the certain ones if there are any. Receivers
// usually get the same targets, so their counts are not added.
func mergeDuplicates(list []duplicate) (all duplicate) {
	all.isCertain = slices.ContainsFunc(list, func(d duplicate) bool { return d.isCertain })

	var local, remote int
	for _, d := range list {
		switch {
		case d.isCertain != all.isCertain:
			continue
		case d.isLocal:
			local = max(local, d.count)
		default:
			remote = max(remote, d.count)
		}
		all.nodes = append(all.nodes, d.nodes...)
	}

	slices.Sort(all.nodes)
	all.nodes = slices.Compact(all.nodes)
	all.count = local + remote
	all.isLocal = local > 0
	return all
}

func (d duplicate) toProblem(id string) fleet.Problem {
	p := fleet.Problem{Code: condition.TargetsDuplicated, Component: id, Count: d.count, Nodes: fleet.NewNodeSet(d.nodes...)}

	fault := "send the same series of " + humanize.CountOf(d.count, "target")
	if !d.isCertain {
		p.Severity = fleet.SeverityNote
		fault = "may " + fault
	}

	remedy := "add clustering { enabled = true }"
	if d.isLocal {
		remedy = "if each node has its own target, give it a label that names the node; otherwise " + remedy
	}

	p.Cause = fmt.Sprintf("several nodes %s: %s", fault, remedy)
	p.Text = fmt.Sprintf("%s: nodes %s %s: %s", id, humanize.List(d.nodes), fault, remedy)
	return fleet.ApplyRule(p)
}
