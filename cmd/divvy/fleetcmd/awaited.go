package fleetcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
)

// handoverTime is how long after its leave a node may have a backlog that no peer reports: it stops
// its sources for up to 10 seconds, delivers for 3, and then hands over the rest.
const handoverTime = 15 * time.Second

// findAwaited returns what a deployment must wait for, or "" if it may continue. The text has no
// times or rates, so that it changes only with the state of the fleet.
func (c criteria) findAwaited(f fleet.Status) string {
	j := c.judge(f)
	return cmp.Or(
		c.awaitMembers(f, j),
		c.awaitConfiguration(f),
		awaitProblems(c.judgeWithAgents(f)),
		awaitJudgement(f, c.settle),
		c.awaitData(f, j),
		awaitRates(j),
		awaitFirstItems(f),
		c.awaitAgents(f, criteria.findAwaited),
	)
}

// toleratesNode reports whether a tolerated problem of the cluster names the node.
func (j judgement) toleratesNode(name string) bool {
	return j.tolerates(func(p fleet.Problem) bool {
		return p.About == fleet.AboutCluster && slices.Contains(p.Nodes.Names(), name)
	})
}

// wasSilent reports whether a node did not respond in the baseline either, like any node of Alloy.
func (c criteria) wasSilent(name string) bool {
	return c.baseline != nil && slices.ContainsFunc(c.baseline.Silent, func(s fleet.Silent) bool { return s.Name == name })
}

func (c criteria) awaitMembers(f fleet.Status, j judgement) string {
	var silent []string
	for _, s := range f.Silent {
		if !c.wasSilent(s.Name) {
			silent = append(silent, s.Name)
		}
	}

	changing := selectNames(f.Nodes, func(n fleet.Node) bool {
		isStuck := n.Stage == "aside" || n.Stage == "fenced"
		return n.Stage != "serving" && !(isStuck && j.toleratesNode(n.Name))
	})
	departed := f.ListDeparted(handoverTime)
	switch {
	case len(f.Nodes) == 0:
		return "a node to report"
	case len(silent) > 0:
		return humanize.List(silent) + " to respond"
	case len(changing) > 0:
		return humanize.List(changing) + " to serve or to leave"
	case len(departed) > 0:
		return humanize.List(departed) + " to deliver or hand over the queued data"
	case isBelowQuorum(f):
		return fmt.Sprintf("the cluster to have %s", formatCount(f.Quorum.Needed, "member"))
	}
	return ""
}

func (c criteria) awaitConfiguration(f fleet.Status) string {
	unloaded := selectNames(f.Nodes, func(n fleet.Node) bool { return n.Config.Err != "" || n.Config.Loaded.IsZero() })
	if len(unloaded) > 0 {
		return humanize.List(unloaded) + " to load a valid configuration"
	}
	if c.config != "" {
		return c.awaitExpectedConfig(f)
	}

	// A node that had its own configuration before the change may keep one.
	nodes := slices.DeleteFunc(slices.Clone(f.Nodes), func(n fleet.Node) bool {
		return c.baseline != nil && hasDrifted(c.baseline.Drift, n.Name)
	})
	if len(nodes) == 0 {
		return ""
	}

	newest := slices.MaxFunc(nodes, func(a, b fleet.Node) int { return a.Config.Loaded.Compare(b.Config.Loaded) })
	return awaitHash(nodes, newest.Config.Hash)
}

func (c criteria) awaitExpectedConfig(f fleet.Status) string { return awaitHash(f.Nodes, c.config) }

// awaitHash waits until the hash of each node's configuration begins with prefix.
func awaitHash(nodes []fleet.Node, prefix string) string {
	others := selectNames(nodes, func(n fleet.Node) bool { return !strings.HasPrefix(n.Config.Hash, prefix) })
	if len(others) == 0 {
		return ""
	}
	return fmt.Sprintf("%s to run the configuration %s", humanize.List(others), shortHash(prefix))
}

func awaitProblems(j judgement) string {
	problems := j.failing
	if len(problems) == 0 {
		return ""
	}

	var subjects []string
	for _, p := range problems {
		subjects = append(subjects, cmp.Or(p.Component, p.App, p.Job, p.About, fleet.AboutCluster))
	}

	slices.Sort(subjects)
	return fmt.Sprintf("%s to end (%s)", formatCount(len(problems), "problem"), humanize.List(slices.Compact(subjects)))
}

// awaitJudgement waits while the absence of problems says little, because a change is too recent.
func awaitJudgement(f fleet.Status, settle time.Duration) string {
	isRecent := func(n fleet.Node) bool { return min(f.At.Sub(n.From), f.At.Sub(n.Config.Loaded)) < settle }
	if settle > 0 && slices.ContainsFunc(f.Nodes, isRecent) {
		return fmt.Sprintf("%s to pass since the last start or reload", settle)
	}
	if isUncompared(f) {
		return "the nodes to compare their targets"
	}
	return ""
}

// awaitData waits for components that are about to have a problem, unless data flows again.
func (c criteria) awaitData(f fleet.Status, j judgement) string {
	ids := f.ListSuspectedDeadEnds()
	awaitEndpoint := func(id, url string) {
		if !j.toleratesEndpoint(id, url) {
			ids = append(ids, id)
		}
	}

	for _, b := range f.Backlogs {
		isProblem := b.State == fleet.BacklogStranded || b.State == fleet.BacklogLost || b.State == fleet.BacklogAbandoned
		if !isProblem { // problems have been judged already
			awaitEndpoint(b.Component, b.URL)
		}
	}

	for _, n := range f.Nodes {
		ids = append(ids, n.Awaited...)
		for _, p := range n.Details {
			if p.MayBeHandover { // not listed after a leave
				awaitEndpoint(p.Component, p.Endpoint)
			}
		}
		for _, q := range n.Queues {
			if !q.FailingSince.IsZero() {
				awaitEndpoint(q.Component, q.URL)
			}
		}
	}

	ids = slices.DeleteFunc(ids, func(id string) bool { return slices.Contains(c.unknown, id) })
	if len(ids) == 0 {
		return ""
	}

	slices.Sort(ids)
	return "data to pass through " + humanize.List(slices.Compact(ids))
}

// toleratesEndpoint reports whether a tolerated problem is about the delivery of a writer to a URL.
func (j judgement) toleratesEndpoint(id, url string) bool {
	return j.tolerates(func(p fleet.Problem) bool {
		return p.About == fleet.AboutDelivery && p.Component == id && p.Endpoint == url
	})
}

// awaitRates waits until data has met the current configuration, if there is a baseline for its rates.
func awaitRates(j judgement) string {
	if len(j.pending) == 0 {
		return ""
	}
	return "the rates of the new configuration to be measured"
}

// awaitFirstItems waits until discovery and the sources have had the time to work with the current configuration.
func awaitFirstItems(f fleet.Status) string {
	isSettling := func(flow accounting.Flow) bool { return flow.IsSettling }
	if slices.ContainsFunc(f.Nodes, func(n fleet.Node) bool { return slices.ContainsFunc(n.Flows, isSettling) }) {
		return "data to be collected with the new configuration"
	}
	return ""
}

// awaitDelivery waits until the queues have delivered everything that they had at the given time. A receiver
// that does not respond is no problem before its request times out.
func (c criteria) awaitDelivery(f fleet.Status, collected time.Time) string {
	j := c.judge(f)
	var ids []string
	for _, n := range f.Nodes {
		for _, q := range n.Queues {
			if q.Delay() > f.At.Sub(collected) && !j.toleratesEndpoint(q.Component, q.URL) {
				ids = append(ids, q.Component)
			}
		}
	}

	if len(ids) == 0 {
		return c.awaitAgents(f, func(c criteria, agents fleet.Status) string { return c.awaitDelivery(agents, collected) })
	}

	slices.Sort(ids)
	return humanize.List(slices.Compact(ids)) + " to deliver the collected data"
}

// selectNames returns the names of the nodes that match.
func selectNames(nodes []fleet.Node, matches func(fleet.Node) bool) (names []string) {
	for _, n := range nodes {
		if matches(n) {
			names = append(names, n.Name)
		}
	}
	return names
}
