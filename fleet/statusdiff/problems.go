package statusdiff

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/fleet"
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

const (
	codeFails     = condition.Code(accounting.Fails)
	codeHasErrors = condition.Code(accounting.HasErrors)
)

// itemFaults follow single items, so their nodes change with the owners of targets and the connections
// of senders.
var itemFaults = []condition.Code{
	codeFails, condition.Code(accounting.Discards), codeHasErrors,
	condition.ReceiverRejects, condition.ItemsFailing, condition.TenantsFailing,
}

// isKnown reports whether the baseline has the problem, and it has not become worse.
func (c *comparison) isKnown(p fleet.Problem) bool {
	if p.About == fleet.AboutTargets {
		isUnchanged := func(old fleet.Problem) bool { return p.Job != "" && c.isSame(old, p) && p.Count <= old.Count }
		return slices.ContainsFunc(c.before.Problems, isUnchanged) || !c.hasMoreDown(p)
	}

	former := slices.Concat(c.before.Problems, c.before.NoteDetails)
	sum := sumEndpoints(p, c.after.Problems)
	return slices.ContainsFunc(former, func(old fleet.Problem) bool {
		if old.Endpoint == p.Endpoint && c.covers(old, p) {
			return true
		}
		return c.covers(sumEndpoints(old, former), sum)
	})
}

func (c *comparison) covers(old, p fleet.Problem) bool {
	return c.isSame(old, p) && !c.isWorse(old, p)
}

// sumEndpoints returns p as the problem of all files or objects of its component that have its fault. Their
// names change with the pods.
func sumEndpoints(p fleet.Problem, all []fleet.Problem) fleet.Problem {
	if p.About != fleet.AboutComponent || p.Endpoint == "" || p.Count == 0 {
		return p
	}

	sum := p
	for _, other := range all {
		isAlike := other.Code == p.Code && other.Component == p.Component && other.Reason == p.Reason
		if isAlike && other.Endpoint != p.Endpoint {
			sum.Count += other.Count
			sum.Nodes = fleet.NewNodeSet(append(sum.Nodes.Names(), other.Nodes.Names()...)...)
		}
	}

	if sum.Count > 1 || p.Code == condition.ComponentUnhealthy {
		sum.Endpoint = ""
	}
	return sum
}

// addFormerCount returns a problem that has become worse with its count in the baseline.
func (c *comparison) addFormerCount(p fleet.Problem) fleet.Problem {
	i := slices.IndexFunc(c.before.Problems, func(old fleet.Problem) bool { return c.isSame(old, p) && old.Count > 0 })
	if i < 0 {
		return p
	}

	former := fmt.Sprintf(" (%d in the baseline)", c.before.Problems[i].Count)
	p.Text += former
	p.Cause += former
	return p
}

// hasNewReason reports whether p has another reason than old. A receiver names one error of a request, and
// is not sent invalid series for minutes, so the earlier rejections of its endpoint count too.
func (c *comparison) hasNewReason(old, p fleet.Problem) bool {
	isSame := func(r condition.Cause) bool { return r.Reason == p.Reason }
	for i := range c.before.Nodes {
		for _, q := range c.before.Nodes[i].Queues {
			if q.URL == p.Endpoint && slices.ContainsFunc(q.Rejections, isSame) {
				return false
			}
		}
	}
	return !condition.IsSameReason(old.Reason, p.Reason)
}

// isSame reports whether two problems have the same cause.
func (c *comparison) isSame(old, p fleet.Problem) bool {
	switch {
	case isAbsence(old) && isAbsence(p):
		return old.Endpoint == p.Endpoint
	case c.findName(old.Component) != c.findName(p.Component), !c.hasSameJob(old, p):
		return false
	case old.Tenant != "" && old.Tenant != p.Tenant: // an older baseline names none
		return false
	case old.Runbook == "" || p.Runbook == "": // up to 0.3.0
		return old.About == p.About
	case old.Code == "" || p.Code == "": // 0.4.0
		return old.Runbook == p.Runbook
	}

	// A receiver that is down alternates between statuses, but a change can cause a client error.
	isClientError := p.Status/100 == 4 && p.Status != http.StatusTooManyRequests
	lacksStatus := old.Code == codeFails && old.Endpoint == "" // up to 0.5.0
	hasNewStatus := isClientError && p.Status != old.Status && !lacksStatus

	// The endpoint of errors is a stage, whose number changes when another one is inserted.
	isSameEndpoint := old.Endpoint == "" || c.findName(old.Endpoint) == c.findName(p.Endpoint) || p.Code == codeHasErrors
	return old.Code == p.Code && isSameEndpoint && !hasNewStatus && !c.hasNewReason(old, p)
}

func (c *comparison) hasSameJob(old, p fleet.Problem) bool {
	lacksJob := old.Code == condition.Code(accounting.Grows) && old.Job == "" // up to 0.6.0
	return lacksJob || (c.findName(old.Job) == c.findName(p.Job) && old.App == p.App)
}

func isAbsence(p fleet.Problem) bool {
	return p.Code == condition.NodeGone || p.Code == condition.NodeSilent
}

// isWorse reports whether a problem has a higher severity or a greater extent than before.
func (c *comparison) isWorse(old, p fleet.Problem) bool {
	switch {
	case isAbsence(p) && old.Nodes == p.Nodes: // its backlog comes to count as lost without any change
		return false
	case !IsAtLeast(old.Severity, p.Severity):
		return true
	case (p.Severity == fleet.SeverityLost || p.Code == codeFails) && c.losesMore(p.Component):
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

// hasMoreDown reports whether more targets are down than before in the job of p, or in any job if p has none.
func (c *comparison) hasMoreDown(p fleet.Problem) bool {
	isMore := func(count, before int) bool { return count > before+before/slackDivisor }
	oldTotal, oldJobs := c.countDown(c.before)
	total, jobs := c.countDown(c.after)

	for job, count := range jobs {
		isConcerned := job != "" && (p.Job == "" || job == c.findName(p.Job))
		if isConcerned && !c.isRemoved(job) && isMore(count, oldJobs[job]+oldJobs[""]) {
			return true
		}
	}

	lacksJobs := p.Job == "" || oldJobs[""] > 0
	return lacksJobs && isMore(total, oldTotal)
}

// countDown counts the targets that are down. Those whose job is not reported have the job "".
func (c *comparison) countDown(f *fleet.Status) (total int, byJob map[string]int) {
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
