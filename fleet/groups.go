package fleet

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
)

// This file merges the problems that the nodes report, by their fields.

// maxExamples is the number of endpoints or different errors that a problem describes.
const maxExamples = 3

// A problemKey is equal for the problems that have one cause.
type problemKey struct {
	code                condition.Code
	component, endpoint string
	status              int
}

// findExactKey is like findProblemKey, but tells the endpoints of a component and the responses of a receiver
// apart.
func findExactKey(p Problem) problemKey {
	key := findProblemKey(p)
	switch {
	case p.About == AboutDelivery:
		key.status = findClientError(p.Status)
	case p.About == AboutComponent && !p.isNote():
		key.endpoint = p.Endpoint
	}
	return key
}

func findProblemKey(p Problem) problemKey {
	switch {
	case p.Code == condition.Remark: // it is only a text
		return problemKey{code: p.Code, endpoint: p.Text}
	case p.About != AboutDelivery: // the endpoints are counted
		return problemKey{code: p.Code, component: p.Component}
	case explains(condition.ReceiverRejects, p.Code): // all effects of one receiver
		return problemKey{code: condition.ReceiverRejects, component: p.Component, endpoint: p.Endpoint}
	}
	return problemKey{code: p.Code, component: p.Component, endpoint: p.Endpoint}
}

// A groupMember is a problem with the node that reports it.
type groupMember struct {
	NodeProblem
	node *Node
}

// A problemGroup has the problems with one problemKey.
type problemGroup struct {
	members []groupMember
	best    groupMember // the first one that no other explains
	since   time.Time
	nodes   []string
	delayed []string // nodes that have only the effects of a receiver's failure
}

// groupProblems returns the groups in the order of their first members.
func groupProblems(nodes []Node, list func(*Node) []NodeProblem, findKey func(Problem) problemKey) (groups []*problemGroup) {
	byKey := map[problemKey]*problemGroup{}
	for i := range nodes {
		for _, p := range list(&nodes[i]) {
			key := findKey(p.Problem)
			if byKey[key] == nil {
				byKey[key] = &problemGroup{}
				groups = append(groups, byKey[key])
			}
			byKey[key].add(groupMember{p, &nodes[i]})
		}
	}
	return groups
}

func (g *problemGroup) add(m groupMember) {
	isWorse := m.Code == g.best.Code && m.Severity.rank() < g.best.Severity.rank()
	if len(g.members) == 0 || isWorse || explains(m.Code, g.best.Code) {
		g.best = m
	}

	g.members = append(g.members, m)
	g.since = ChooseEarlier(g.since, m.Since)
	g.nodes = append(g.nodes, m.node.Name)
}

// waitsFor reports whether a member waits for the older items of a node.
func (g *problemGroup) waitsFor(node string) bool {
	return slices.ContainsFunc(g.members, func(m groupMember) bool { return m.WaitsFor == node })
}

// groupNodeProblems returns the problems and notes of all nodes by cause, without their findings.
func groupNodeProblems(f *Status) []*problemGroup {
	groups := groupProblems(f.Nodes, func(n *Node) []NodeProblem { return listNodeProblems(n, f.At) }, findExactKey)
	groups = mergeReceiverEffects(groups)
	for _, g := range groups {
		if g.isReceiverFault() {
			g.divideNodes(f.Nodes)
		}
	}

	return slices.DeleteFunc(groups, func(g *problemGroup) bool {
		isLasting := slices.ContainsFunc(g.members, func(m groupMember) bool { return !m.MayBeHandover })
		return !isLasting && isExplainedByLeave(f, g.since)
	})
}

func (g *problemGroup) isReceiverFault() bool { return slices.Contains(receiverFaults, g.best.Code) }

// mergeReceiverEffects adds each group that is only behind to one with a failure of the same receiver.
func mergeReceiverEffects(groups []*problemGroup) (merged []*problemGroup) {
	for _, g := range groups {
		i := slices.IndexFunc(groups, func(cause *problemGroup) bool {
			return cause.isReceiverFault() && findProblemKey(cause.best.Problem) == findProblemKey(g.best.Problem)
		})
		if i < 0 || g.isReceiverFault() {
			merged = append(merged, g)
			continue
		}

		for _, m := range g.members {
			groups[i].add(m)
		}
	}
	return merged
}

// divideNodes tells the nodes whose requests fail from those that are only delayed.
func (g *problemGroup) divideNodes(all []Node) {
	failing, waiting := listBlockedNodes(all, g.best.Problem)
	for _, m := range g.members {
		if slices.Contains(receiverFaults, m.Code) {
			failing = append(failing, m.node.Name)
		}
	}

	g.delayed = slices.DeleteFunc(append(waiting, g.nodes...), func(name string) bool { return slices.Contains(failing, name) })
	g.nodes = failing
}

// describeGroups returns a problem or a note for each group.
func describeGroups(groups []*problemGroup, f *Status) (problems, notes []Problem) {
	for _, g := range groups {
		if p := g.describe(f); p.isNote() {
			notes = append(notes, p)
		} else {
			problems = append(problems, p)
		}
	}
	return problems, notes
}

// describe returns the group as a problem of the fleet. A note of all nodes does not name them.
func (g *problemGroup) describe(f *Status) Problem {
	p := g.merge(f.At)
	p.Nodes = NewNodeSet(g.nodes...)
	if names := p.Nodes.Names(); !p.isNote() || len(names) < len(f.Nodes) {
		p.Text = humanize.List(names) + ": " + p.Text
	}

	if len(g.delayed) > 0 {
		clause := "; this also delays " + humanize.List(NewNodeSet(g.delayed...).Names())
		p.Text += clause
		p.Cause += clause
	}
	return p
}

// merge returns the group as one problem, without its nodes.
func (g *problemGroup) merge(now time.Time) Problem {
	p := g.best.Problem
	p.Since = g.since
	p.Count = g.countAffected()

	switch {
	case p.Code == condition.TenantsFailing:
		return g.mergeTenants(p, now)
	case p.About == AboutDelivery:
		return restateOutage(p, g.best.node.Queues, now)
	case len(g.listByEndpoint()) > 1:
		return g.addEndpoints(p)
	}
	return g.addOtherCauses(p)
}

// countAffected returns Problem.Count.
func (g *problemGroup) countAffected() (count int) {
	if g.best.About != AboutDelivery {
		return cmp.Or(len(g.listByEndpoint()), g.countItems())
	}

	for _, m := range g.members {
		count += m.Count
	}
	return count
}

// countItems returns the failing shared items of all nodes plus the most local ones of any node, so
// that neither scaling nor a move changes the result. It is 0 if a node's fault is not limited to items.
func (g *problemGroup) countItems() int {
	var local, owned int
	for _, m := range g.members {
		if m.extent == (condition.Extent{}) {
			return 0
		}

		local = max(local, m.extent.Local)
		owned += m.extent.Owned
	}
	return local + owned
}

// listByEndpoint returns the first member for each endpoint, sorted by endpoint.
func (g *problemGroup) listByEndpoint() (list []*groupMember) {
	first := map[string]*groupMember{}
	for i := range g.members {
		if m := &g.members[i]; m.Endpoint != "" && first[m.Endpoint] == nil {
			first[m.Endpoint] = m
			list = append(list, m)
		}
	}

	slices.SortFunc(list, func(a, b *groupMember) int { return cmp.Compare(a.Endpoint, b.Endpoint) })
	return list
}

// addEndpoints returns p as the problem of several endpoints, of which it describes the first ones.
func (g *problemGroup) addEndpoints(p Problem) Problem {
	var causes []string
	for i, m := range g.listByEndpoint() {
		if i < maxExamples {
			causes = append(causes, m.Cause)
		}
		if m.Status != p.Status {
			p.Status = 0
		}
	}
	if more := p.Count - maxExamples; more > 0 {
		causes = append(causes, "and "+humanize.Number(more)+" more")
	}

	p.Endpoint = ""
	p.Cause = strings.Join(causes, "; ")
	p.Text = joinClauses(p.Component, p.Cause)
	return p
}

// addOtherCauses returns p with the errors that differ from its own, so that no node is said to have
// the error of another.
func (g *problemGroup) addOtherCauses(p Problem) Problem {
	keys := []string{g.best.Key}
	for _, m := range g.members {
		isNew := m.Cause != g.best.Cause && !slices.Contains(keys, m.Key)
		if isNew && len(keys) < maxExamples {
			keys = append(keys, m.Key)
			clause := fmt.Sprintf("; on %s: %s", m.node.Name, m.Cause)
			p.Text += clause
			p.Cause += clause
		}
	}
	return p
}
