package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet/report/words"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Parts of the texts about an endpoint that waits for a peer, and whose receiver rejects data.
const (
	waitsForNode = " waits for node "
	areLost      = "; they are lost"
)

// maxHandoverLag is the lag that a planned change may cause while the receiver works.
const maxHandoverLag = 30 * time.Second

// Values of NodeProblem.Rank for one receiver. A higher one is closer to the cause.
const (
	rankWaiting = iota - 1
	rankBehind
	rankFailing
	rankRejecting
)

// listDeliveryProblems describes the endpoints of a node that fail, are behind, or need a relay.
func listDeliveryProblems(n *Node, now time.Time) (list []NodeProblem) {
	for _, e := range n.Queues {
		if HasFailingTenants(e) {
			list = append(list, newTenantProblem(e))
		} else if text := describeDelivery(e, now); text != "" {
			list = append(list, newDeliveryProblem(e, text, now))
		}
	}
	return list
}

func isFailing(e status.Endpoint, now time.Time) bool {
	return !e.FailingSince.IsZero() && now.Sub(e.FailingSince) >= maxFailing
}

// formatDeliveryKey returns the NodeProblem.Key for the receiver of an endpoint.
func formatDeliveryKey(e status.Endpoint) string { return e.Component + " " + e.URL }

// relayedSuffix ends the key of an endpoint that sends through a peer.
const relayedSuffix = " relayed"

// listBlockedNodes returns the nodes that deliver nothing to the receiver with the key, however briefly.
func listBlockedNodes(nodes []Node, key string) (names []string) {
	isBlocked := func(e status.Endpoint) bool {
		failsOrWaits := !e.FailingSince.IsZero() || e.WaitsFor != ""
		return failsOrWaits && e.Via == "" && !HasFailingTenants(e) && formatDeliveryKey(e) == key
	}

	for i := range nodes {
		if slices.ContainsFunc(nodes[i].Queues, isBlocked) {
			names = append(names, nodes[i].Name)
		}
	}
	return names
}

// newDeliveryProblem returns the problem of an endpoint. All effects of one receiver have one key.
func newDeliveryProblem(e status.Endpoint, text string, now time.Time) NodeProblem {
	p := NodeProblem{Key: formatDeliveryKey(e), Rank: rankBehind, Problem: Problem{
		Text:      text,
		About:     AboutDelivery,
		Component: e.Component,
		Severity:  SeverityDelayed,
		Cause:     fmt.Sprintf("sending is %s behind", e.Delay().Round(time.Second)),
		Since:     estimateDelayStart(e, now),
		Runbook:   findDeliveryRunbooks(e.Component).delayed,
	}}

	failing := isFailing(e, now)
	switch b := ExplainLag("", e); {
	case b.State == BacklogRelayed:
		p.Key += relayedSuffix // the cause is the network of the node
		p.Cause = "the receiver is reachable only through node " + b.Peer
		if e.Delay() <= maxLag {
			p.Severity = SeverityWarning
		}
	case failing && e.Refused:
		p.Rank = rankRejecting
		p.Severity = SeverityLost
		p.Cause = summariseReceiverError(e.Err)
		p.Runbook = findDeliveryRunbooks(e.Component).lost
	case b.State == BacklogWaiting:
		p.Rank = rankWaiting
		p.WaitsFor = b.Peer
		p.Cause = fmt.Sprintf("older %s of node %s must arrive first", e.Units(), b.Peer)
	case failing:
		p.Rank = rankFailing
		p.Cause = summariseReceiverError(e.Err)
	case b.State == BacklogRejected:
		p.Cause = fmt.Sprintf("failing %s wait in a side queue", NameRejected(e))
		if e.LastFailure != "" {
			p.Cause += "; " + summariseReceiverError(e.LastFailure)
		}
		if e.Units() == "samples" {
			p.Runbook = runbookSeriesRejected
		}
	}

	p.MayBeHandover = p.Rank <= rankBehind && e.Via == "" && e.Delay() < maxHandoverLag
	return p
}

// dropRedundantProblems omits the problems of components that are unhealthy only because of their
// receivers. The endpoints describe these in more detail, at the latest after maxFailing.
func dropRedundantProblems(problems []NodeProblem, queues []status.Endpoint, now time.Time) []NodeProblem {
	return slices.DeleteFunc(problems, func(p NodeProblem) bool {
		isAboutReceiver := p.About == AboutComponent && strings.Contains(p.Text, ": the receiver ")
		return isAboutReceiver && slices.ContainsFunc(queues, func(e status.Endpoint) bool {
			hasFault := !e.FailingSince.IsZero() || HasFailingTenants(e) || describeDelivery(e, now) != ""
			return hasFault && e.Component == p.Component
		})
	})
}

// describeDelivery describes the problem of an endpoint, or returns "". The text has no counts,
// because it may stand for several nodes.
func describeDelivery(e status.Endpoint, now time.Time) string {
	failing := isFailing(e, now)
	behind := fmt.Sprintf("%s is %s behind in sending", e.Component, e.Delay().Round(time.Second))

	text := ""
	beforeErr := ": "
	switch b := ExplainLag("", e); {
	case b.State == BacklogRelayed && e.Delay() > maxLag:
		text = fmt.Sprintf("%s to %s through node %s, and cannot reach the receiver directly", behind, e.URL, b.Peer)
	case b.State == BacklogRelayed:
		text = fmt.Sprintf("%s delivers to %s through node %s, and cannot reach the receiver directly",
			e.Component, e.URL, b.Peer)
	case failing && e.Refused:
		text = fmt.Sprintf("%s: receiver %s rejects %s since %s%s",
			e.Component, e.URL, e.Units(), words.Time(e.FailingSince), areLost)
	case !failing && e.Delay() <= maxLag:
		return ""
	case b.State == BacklogWaiting:
		// A queue that waits sends no data, so its error may be out of date.
		text = fmt.Sprintf("%s, whose older %s must reach %s first", e.Component+waitsForNode+b.Peer, e.Units(), e.URL)
		beforeErr = "; last error: "
	case failing:
		text = fmt.Sprintf("%s cannot deliver to %s since %s", e.Component, e.URL, words.Time(e.FailingSince))
	case b.State == BacklogRejected:
		text = fmt.Sprintf("%s failing %s to %s; they wait in a side queue, and all other %s are current",
			behind, NameRejected(e), e.URL, e.Units())
		beforeErr = "; last error: "
		e.Err = e.LastFailure
	case e.Apart > 0:
		text = fmt.Sprintf("%s to %s, with failing %s in a side queue", behind, e.URL, NameRejected(e))
	default:
		text = fmt.Sprintf("%s to %s", behind, e.URL)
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
