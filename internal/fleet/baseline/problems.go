package baseline

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/fleet/report/words"
	"github.com/divvy-collector/divvy/internal/runtime/accounting"
	"github.com/divvy-collector/divvy/internal/runtime/condition"
)

const (
	// A count may grow by a tenth, because the failing pods of a large fleet come and go. Below ten,
	// each further one is worse.
	slackDivisor = 10

	// A loss is worse at lossFactor times its rate. lossSlack, in items per second, keeps a single item of a
	// rare loss from counting for long.
	lossFactor = 2
	lossSlack  = 0.1
)

const codeHasErrors = condition.Code(accounting.HasErrors)

// itemFaults follow single items, so their nodes change with the owners of targets and the connections
// of senders.
var itemFaults = []condition.Code{
	condition.Code(accounting.Fails), condition.Code(accounting.Discards), codeHasErrors,
	condition.ReceiverRejects, condition.ItemsFailing, condition.TenantsFailing,
}

// isKnown reports whether the baseline has the problem, and it has not become worse.
func (c *comparison) isKnown(p report.Problem) bool {
	if p.About == report.AboutTargets {
		jobs, isMore := c.compareDownTargets()
		return len(jobs) == 0 && !isMore
	}

	return slices.ContainsFunc(slices.Concat(c.before.Problems, c.before.NoteDetails), func(old report.Problem) bool {
		return c.isSame(old, p) && !c.isWorse(old, p)
	})
}

// addFormerCount returns a problem that has become worse with its count in the baseline.
func (c *comparison) addFormerCount(p report.Problem) report.Problem {
	i := slices.IndexFunc(c.before.Problems, func(old report.Problem) bool { return c.isSame(old, p) && old.Count > 0 })
	if i < 0 {
		return p
	}

	former := fmt.Sprintf("%d in the baseline", c.before.Problems[i].Count)
	if jobs, _ := c.compareDownTargets(); p.About == report.AboutTargets && len(jobs) > 0 {
		former += ", with fewer in " + words.List(jobs)
	}

	p.Text += " (" + former + ")"
	p.Cause += " (" + former + ")"
	return p
}

// isSame reports whether two problems have the same cause.
func (c *comparison) isSame(old, p report.Problem) bool {
	switch {
	case isAbsence(old) && isAbsence(p):
		return old.Endpoint == p.Endpoint
	case c.findName(old.Component) != c.findName(p.Component):
		return false
	case old.Runbook == "" || p.Runbook == "": // up to 0.3.0
		return old.About == p.About
	case old.Code == "" || p.Code == "": // 0.4.0
		return old.Runbook == p.Runbook
	}

	// A receiver that is down alternates between statuses, but a change can cause a client error.
	isClientError := p.Status/100 == 4 && p.Status != http.StatusTooManyRequests
	hasNewStatus := isClientError && p.Status != old.Status

	// The endpoint of errors is a stage, whose number changes when another one is inserted.
	isSameEndpoint := old.Endpoint == "" || old.Endpoint == p.Endpoint || p.Code == codeHasErrors
	return old.Code == p.Code && isSameEndpoint && !hasNewStatus
}

func isAbsence(p report.Problem) bool {
	return p.Code == condition.NodeGone || p.Code == condition.NodeSilent
}

// isWorse reports whether a problem has a higher severity or a greater extent than before.
func (c *comparison) isWorse(old, p report.Problem) bool {
	switch {
	case isAbsence(p) && old.Nodes == p.Nodes: // its backlog comes to count as lost without any change
		return false
	case !IsAtLeast(old.Severity, p.Severity):
		return true
	case p.Severity == report.SeverityLost && c.losesMore(p.Component):
		return true
	case old.Count > 0 && p.Count > old.Count+old.Count/slackDivisor:
		return true
	case old.Count > 0 && p.Count == 0 && p.Code == condition.ComponentUnhealthy: // it now fails as a whole
		return true
	case old.Runbook == "" || slices.Contains(itemFaults, p.Code):
		return false
	}

	// Each of the counted items may have moved to another node.
	addedNodes := max(len(c.after.Nodes)-len(c.before.Nodes), 0)
	return len(p.Nodes.Names()) > max(len(old.Nodes.Names())+addedNodes, p.Count)
}

// losesMore reports whether a component loses items or rejects requests much faster than before.
func (c *comparison) losesMore(id string) bool {
	for _, s := range c.rates {
		if s.Component == c.findName(id) && s.Lost.After > lossFactor*s.Lost.Before+lossSlack {
			return true
		}
	}
	return false
}

// compareDownTargets returns the sorted jobs in which more targets are down than before, and whether
// more are down in the fleet.
func (c *comparison) compareDownTargets() (worse []string, isMore bool) {
	oldTotal, oldJobs := c.countDown(c.before)
	total, jobs := c.countDown(c.after)
	slack := oldTotal / slackDivisor

	for job, count := range jobs {
		if job != "" && count > oldJobs[job]+oldJobs[""]+slack {
			worse = append(worse, job)
		}
	}

	slices.Sort(worse)
	return worse, total > oldTotal+slack
}

// countDown counts the targets that are down. Those whose job is not reported have the job "".
func (c *comparison) countDown(f *report.Fleet) (total int, byJob map[string]int) {
	byJob = map[string]int{}
	for i := range f.Nodes {
		n := &f.Nodes[i]
		total += n.Load.Failing
		byJob[""] += n.Load.Failing

		for _, g := range n.Down {
			byJob[c.findName(g.Job)] += g.Count // by default, a job is named after its component
			byJob[""] -= g.Count
		}
	}
	return total, byJob
}
