package fleet

import (
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// maxHandoverLag is the lag that a planned change may cause while the receiver works.
const maxHandoverLag = 30 * time.Second

// listDeliveryProblems describes the endpoints of a node that fail, are behind, or need a relay.
func listDeliveryProblems(n *Node, now time.Time) (list []NodeProblem) {
	for _, e := range n.Queues {
		if code := classifyDelivery(e, now); code != "" {
			list = append(list, newDeliveryProblem(code, e, now))
		}
		if e.Refused && e.FailingTenants != nil { // the rejection of one tenant does not explain the others
			list = append(list, newDeliveryProblem(condition.TenantsFailing, e, now))
		}
	}
	return list
}

// classifyDelivery returns the code for the problem of an endpoint, or "".
func classifyDelivery(e status.Endpoint, now time.Time) condition.Code {
	isFailing := !e.FailingSince.IsZero() && now.Sub(e.FailingSince) >= maxFailing

	switch state := ExplainLag("", e).State; {
	case HasFailingTenants(e):
		return condition.TenantsFailing
	case state == BacklogRelayed:
		return condition.QueueRelayed
	case isFailing && e.Refused:
		return condition.ReceiverRejects
	case !isFailing && e.Delay() <= maxLag:
		return ""
	case isDelayedByPeer(e):
		return condition.QueueWaiting
	case isFailing:
		return condition.ReceiverFailing
	case state == BacklogRejected:
		return condition.ItemsFailing
	}
	return condition.QueueBehind
}

// isDelayedByPeer reports whether a wait for a peer can explain the delay of an endpoint. After targets have moved,
// the main queue waits for a few seconds, which says nothing about the longer delay of a tenant.
func isDelayedByPeer(e status.Endpoint) bool {
	isMainCurrent := e.Behind > 0 && e.Behind <= maxLag // 0 if the node does not report it
	return e.WaitsFor != "" && !isMainCurrent
}

// isAbout reports whether p concerns the receiver of an endpoint.
func (p Problem) isAbout(e status.Endpoint) bool {
	return p.Component == e.Component && p.Endpoint == e.URL
}

// listBlockedNodes returns the nodes that have the failure of p, however briefly, and those that only wait
// for a peer.
func listBlockedNodes(nodes []Node, p Problem) (failing, waiting []string) {
	for i := range nodes {
		for _, e := range nodes[i].Queues {
			switch {
			case e.Via != "" || HasFailingTenants(e) || !p.isAbout(e):
			case !e.FailingSince.IsZero() && findClientError(findFailure(e).Status) == findClientError(p.Status):
				failing = append(failing, nodes[i].Name)
			case e.WaitsFor != "":
				waiting = append(waiting, nodes[i].Name)
			}
		}
	}
	return failing, waiting
}

// findClientError returns a status that may differ between nodes, or 0. A receiver that is down alternates
// between the others.
func findClientError(status int) int {
	if status/100 != 4 {
		return 0
	}
	return status
}

// newDeliveryProblem returns the problem of an endpoint, for a result of classifyDelivery.
func newDeliveryProblem(code condition.Code, e status.Endpoint, now time.Time) NodeProblem {
	p := newNodeProblem(Problem{Code: code, Component: e.Component, Endpoint: e.URL, Since: estimateDelayStart(e, now)})
	p.MayBeHandover = explains(condition.ReceiverFailing, code) && e.Delay() < maxHandoverLag

	switch failure := findFailure(e); code {
	case condition.ReceiverRejects, condition.ReceiverFailing:
		p.Status = failure.Status
		p.Cause = describeFailure(failure)
		if code == condition.ReceiverRejects {
			p.Reason = condition.FindReason(failure.Detail)
		} else {
			p.Cause += describeLatestTenant(e)
		}
	case condition.TenantsFailing:
		p.Count = e.FailingTenants.Count
		p.Since = e.FailingTenants.Since
		p.Cause = summariseFailingTenants(e.FailingTenants)
	case condition.QueueRelayed:
		p.Cause = "its own requests fail, so it sends through node " + e.Via
		if e.Delay() > maxLag {
			p.Severity = SeverityDelayed
		}
	case condition.QueueWaiting:
		p.WaitsFor = e.WaitsFor
		p.Cause = fmt.Sprintf("older %s of node %s must arrive first", e.Units(), e.WaitsFor)
	case condition.ItemsFailing:
		p.Cause = fmt.Sprintf("failing %s wait in a side queue", NameRejected(e))
		if e.LastFailure != "" {
			p.Cause += "; " + describeFailure(failure)
		}
		if e.Units() == "samples" {
			p.Runbook = runbookSeriesRejected
		}
	default:
		p.Cause = fmt.Sprintf("sending is %s behind", e.Delay().Round(time.Second))
	}

	p.Text = describeDelivery(p.Problem, e, now)
	return p
}

// restateOutage writes the text of p again, because another node may have seen an earlier start.
// queues belong to the node that has reported p.
func restateOutage(p Problem, queues []status.Endpoint, now time.Time) Problem {
	for _, e := range queues {
		if p.isAbout(e) && classifyDelivery(e, now) == p.Code {
			p.Text = describeDelivery(p, e, now)
			break
		}
	}
	return p
}

// dropRedundantProblems omits the problems of components that are unhealthy only because of their
// receivers. The endpoints describe these in more detail, at the latest after maxFailing.
func dropRedundantProblems(problems []NodeProblem, queues []status.Endpoint, now time.Time) []NodeProblem {
	return slices.DeleteFunc(problems, func(p NodeProblem) bool {
		return p.Code == condition.WriterBlocked && slices.ContainsFunc(queues, func(e status.Endpoint) bool {
			hasFault := !e.FailingSince.IsZero() || explains(classifyDelivery(e, now), p.Code)
			return hasFault && e.Component == p.Component
		})
	})
}

// describeDelivery returns the text for the problem of an endpoint. It has no counts of items,
// because it may stand for several nodes.
func describeDelivery(p Problem, e status.Endpoint, now time.Time) string {
	behind := fmt.Sprintf("%s is %s behind in sending", e.Component, e.Delay().Round(time.Second))
	since := humanize.TimeInUTC(p.Since)

	var text string
	beforeErr := ": "
	switch p.Code {
	case condition.TenantsFailing:
		state := "delivers only in part"
		if e.FailingTenants.AreAll {
			state = "cannot deliver"
		}
		return fmt.Sprintf("%s %s to %s since %s: %s", e.Component, state, e.URL, since, DescribeFailingTenants(e.FailingTenants))
	case condition.QueueRelayed:
		text = e.Component + " sends"
		if e.Delay() > maxLag {
			text = behind
		}
		text += fmt.Sprintf(" to %s through node %s, because its own requests fail", e.URL, e.Via)
	case condition.ReceiverRejects:
		text = fmt.Sprintf("%s: receiver %s rejects %s since %s; they are lost", e.Component, e.URL, e.Units(), since)
	case condition.QueueWaiting:
		// A queue that waits sends no data, so its error may be out of date.
		text = fmt.Sprintf("%s waits for node %s, whose older %s must reach %s first", e.Component, e.WaitsFor, e.Units(), e.URL)
		beforeErr = "; last error: "
	case condition.ReceiverFailing:
		text = fmt.Sprintf("%s cannot deliver to %s since %s", e.Component, e.URL, since)
		e.Err += describeLatestTenant(e)
	case condition.ItemsFailing:
		text = fmt.Sprintf("%s failing %s to %s; they wait in a side queue, and all other %s are current",
			behind, NameRejected(e), e.URL, e.Units())
		beforeErr = "; last error: "
		e.Err = e.LastFailure
	default:
		text = fmt.Sprintf("%s to %s", behind, e.URL)
		if e.Apart > 0 {
			text += fmt.Sprintf(", with failing %s in a side queue", NameRejected(e))
		}
	}

	if e.Err != "" {
		text += beforeErr + e.Err
	}
	return text + DescribeBackoff(e, now)
}

// DescribeBackoff returns a clause about the next attempt, unless that is about to be made.
func DescribeBackoff(e status.Endpoint, now time.Time) string {
	if wait := e.NextAttempt.Sub(now); wait >= 2*time.Second {
		return fmt.Sprintf("; next attempt in %.0f s", wait.Seconds())
	}
	return ""
}
