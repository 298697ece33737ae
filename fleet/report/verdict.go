package report

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet/report/words"
)

// listProblems returns the problems of a fleet, the worst first: targets that are not scraped
// exactly once, lost data, dead or silent nodes, stranded backlogs, targets that are down, the
// other problems of nodes, and configuration drift.
func listProblems(f *Fleet) []Problem {
	all := []Problem{}
	add := func(about, text string) { all = append(all, Problem{Text: text, About: about}) }

	for i := range f.Coverage {
		if c := &f.Coverage[i]; c.hasProblem() {
			add(AboutCluster, c.describeProblem())
		}
	}

	ofNodes := addFindings(mergeNodeProblems(f.Nodes), f.Nodes)
	all = append(all, slices.DeleteFunc(slices.Clone(ofNodes), func(p Problem) bool { return !p.IsLoss })...)

	died := findMissingNodes(f)
	for _, e := range died {
		add(AboutCluster, fmt.Sprintf("node %s died at %s and has not come back", e.Node, words.Time(e.At)))
	}
	for _, s := range f.Silent {
		gone := slices.ContainsFunc(died, func(e Event) bool { return e.Node == s.Name })
		if s.Aside != "" {
			add(AboutCluster, fmt.Sprintf("node %s does not answer at %s, and stands aside because %s", s.Name, s.Addr, s.Aside))
		} else if s.Reason != errForeign.Error() && !gone {
			add(AboutCluster, fmt.Sprintf("node %s does not answer: %s", s.Name, s.Reason))
		}
	}

	all = append(all, listBacklogProblems(f.Backlogs)...)
	if down, total := countFailingTargets(f.Nodes); down > 0 {
		add(AboutTargets, fmt.Sprintf("%s of %s down", words.Number(down), words.Count(total, "target")))
	}

	all = append(all, slices.DeleteFunc(ofNodes, func(p Problem) bool { return p.IsLoss })...)
	for i := range f.Drift {
		add(AboutCluster, f.Drift[i].describeProblem())
	}
	return all
}

// countFailingTargets returns the number of targets that are down, and the total.
func countFailingTargets(nodes []Node) (down, all int) {
	for i := range nodes {
		down += nodes[i].Load.Failing
		all += nodes[i].Load.Owned
	}
	return down, all
}

// deathReportPeriod is how long a dead node is reported. After that, it counts as removed.
const deathReportPeriod = time.Hour

// findMissingNodes returns the deaths of nodes that have not come back, the oldest first.
func findMissingNodes(f *Fleet) (deaths []Event) {
	lists := make([][]Event, len(f.Nodes))
	for i := range f.Nodes {
		lists[i] = f.Nodes[i].Events
	}

	deaths = listUnresolvedDeaths(mergeEvents(lists...), f.At)
	return slices.DeleteFunc(deaths, func(d Event) bool {
		return slices.ContainsFunc(f.Nodes, func(n Node) bool { return n.Name == d.Node })
	})
}

// listUnresolvedDeaths returns the deaths among events after which the node did not come back.
func listUnresolvedDeaths(events []Event, now time.Time) (deaths []Event) {
	for _, e := range events {
		if e.Kind == eventDied || e.endsDeath() {
			deaths = slices.DeleteFunc(deaths, func(d Event) bool { return d.Node == e.Node })
		}
		if e.Kind == eventDied && now.Sub(e.At) < deathReportPeriod {
			deaths = append(deaths, e)
		}
	}
	return deaths
}

// hasProblem reports whether targets are not scraped exactly once, or nodes disagree about them.
func (c *Coverage) hasProblem() bool { return c.Unowned+c.Multiple+len(c.Disagree) > 0 }

// describeProblem returns the verdict's sentence about the coverage of a component.
func (c *Coverage) describeProblem() string {
	describeShare := func(n int) string {
		return fmt.Sprintf("%d of %s %s", n, words.Count(c.Targets, "target"), words.Verb(n, "is", "are"))
	}

	var parts []string
	if c.Unowned > 0 {
		parts = append(parts, describeShare(c.Unowned)+" scraped by nobody")
	}
	if c.UnlistedHosts > 0 {
		parts = append(parts, fmt.Sprintf("the pods of %s are scraped by nobody", words.Count(c.UnlistedHosts, "host")))
	}
	if c.Multiple > 0 {
		parts = append(parts, describeShare(c.Multiple)+" scraped more than once")
	}
	if len(parts) == 0 {
		verb := words.Verb(len(c.Disagree), " knows other targets than the others", " disagree about which targets there are")
		parts = append(parts, words.List(c.Disagree)+verb)
	}

	text := c.Component + ": " + strings.Join(parts, ", ")
	if len(c.Faults) > 0 {
		text += ": at " + c.Faults[0].URL + ", " + c.Faults[0].Text
	}
	return text
}

// describeProblem returns the verdict's sentence about the drifting nodes and their differences.
func (d *Drift) describeProblem() string {
	text := fmt.Sprintf("node %s %s another configuration than %s since %s", words.List(d.Nodes),
		words.Verb(len(d.Nodes), "runs", "run"), cmp.Or(d.ComparedWith, "most"), words.Time(d.Since))

	if len(d.Changes) > 0 {
		c := d.Changes[0]
		setting := strings.TrimSuffix(c.Component+" > "+c.Argument, " > ")
		text += fmt.Sprintf(": %s is %.100s on %s and %.100s on %s",
			setting, cmp.Or(c.After, "not set"), d.Nodes[0], cmp.Or(c.Before, "not set"), d.ComparedWith)
		if len(d.Changes) > 1 {
			text += ", with more differences in " + words.List(slices.Concat(d.Components, d.Files))
		}
	} else if len(d.Components) > 0 {
		text += ": " + words.List(d.Components)
	} else if len(d.Files) > 0 {
		text += ": " + words.List(d.Files)
	}
	return text
}

// nodeSpecificText matches the parts of a problem that vary between nodes: the start time, the lag,
// the local port and the backoff.
var nodeSpecificText = regexp.MustCompile(`\bsince \d\d:\d\d:\d\d \w+|\bis \S+ behind\b|\S+:\d+->|; next attempt in \d+ s$`)

// mergeNodeProblems returns the problems of all nodes, without their findings. A problem of several
// nodes is listed once, in the words of the first. Nodes that wait for a peer come last, after the
// cause of their wait.
func mergeNodeProblems(nodes []Node) (all []Problem) {
	nodesByKey := map[string][]string{}
	problemByKey := map[string]Problem{}
	var order []string

	for i := range nodes {
		delivers := make(map[string]bool, len(nodes[i].Queues))
		for _, q := range nodes[i].Queues {
			delivers[q.Component] = true
		}

		findings := min(len(nodes[i].Findings), len(nodes[i].Problems))
		for _, text := range nodes[i].Problems[findings:] {
			key := nodeSpecificText.ReplaceAllString(text, "")
			if nodesByKey[key] == nil {
				order = append(order, key)
				problemByKey[key] = newProblem(text, delivers)
			}
			if !slices.Contains(nodesByKey[key], nodes[i].Name) {
				nodesByKey[key] = append(nodesByKey[key], nodes[i].Name)
			}
		}
	}

	rank := func(key string) int {
		if strings.Contains(key, waitsForNode) {
			return 0
		}
		return len(nodesByKey[key])
	}
	slices.SortStableFunc(order, func(a, b string) int { return rank(b) - rank(a) })

	for _, key := range order {
		p := problemByKey[key]
		p.Text = fmt.Sprintf("%s: %s", words.List(nodesByKey[key]), p.Text)
		all = append(all, p)
	}
	return all
}

// newProblem classifies a problem that a node reports as text. delivers has the IDs of components
// that deliver to receivers.
func newProblem(text string, delivers map[string]bool) Problem {
	id, rest, _ := strings.Cut(text, " ")
	_, after, isDrop := strings.Cut(text, " dropped by ") // from an older build
	if isDrop {
		id, _, _ = strings.Cut(after, " ")
	}
	id = strings.TrimSuffix(id, ":")

	switch {
	case delivers[id], strings.Contains(rest, " behind in reading "):
		isLoss := isDrop || strings.Contains(text, areDiscarded)
		return Problem{Text: text, About: AboutDelivery, Component: id, IsLoss: isLoss}
	case strings.HasPrefix(rest, "is unhealthy:"), strings.HasPrefix(rest, "is exited:"):
		return Problem{Text: text, About: AboutComponent, Component: id}
	}
	return Problem{Text: text, About: AboutCluster}
}

// FindsTargets reports whether p is about a component that discovers or scrapes targets. If so,
// lists of targets may be incomplete.
func (p Problem) FindsTargets() bool {
	return p.hasComponentPrefix("discovery.", "prometheus.scrape.", "prometheus.operator.", "pyroscope.scrape.")
}

// IsOfLogs reports whether p is about a component that reads or sends logs.
func (p Problem) IsOfLogs() bool { return p.hasComponentPrefix("loki.", "faro.") }

// hasComponentPrefix reports whether the local ID of p's component has one of the prefixes.
func (p Problem) hasComponentPrefix(prefixes ...string) bool {
	local := p.Component[strings.LastIndexByte(p.Component, '/')+1:]
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(local, prefix) })
}
