package report

import (
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/internal/runtime/accounting"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Builds up to a1fd3128 exchange problems only as the sentences in Node.Problems. This file converts
// between those and Node.Details.

// areDiscarded stands for areLost in Node.Problems. Older builds recognise a loss by it.
const areDiscarded = "; they are discarded"

// formatProblems returns Node.Problems. Older builds skip the findings by their number, so these
// come first.
func formatProblems(findings []accounting.Finding, details []NodeProblem) []string {
	texts := describeFindings(findings)
	for _, p := range details {
		texts = append(texts, strings.Replace(p.Text, areLost, areDiscarded, 1))
	}
	return nonNil(texts)
}

// listNodeProblems returns the problems of a node of any build, without its findings.
func listNodeProblems(n *Node, now time.Time) []NodeProblem {
	if len(n.Details) > 0 {
		return n.Details
	}

	parsed := parseProblems(n.Problems[min(len(n.Findings), len(n.Problems)):], n.Queues, now)
	return dropRedundantProblems(parsed, n.Queues, now)
}

// parseProblems classifies the sentences of a node with the given endpoints.
func parseProblems(texts []string, queues []status.Endpoint, now time.Time) (list []NodeProblem) {
	for _, text := range texts {
		list = append(list, parseProblem(text, queues, now))
	}
	return list
}

func parseProblem(text string, queues []status.Endpoint, now time.Time) NodeProblem {
	id, rest, _ := strings.Cut(text, " ")
	id = strings.TrimSuffix(id, ":")
	state, message, _ := strings.Cut(strings.TrimPrefix(rest, "is "), ": ")
	endpoint := slices.IndexFunc(queues, func(e status.Endpoint) bool {
		return e.Component == id && strings.Contains(rest, e.URL)
	})

	switch {
	case state == "unhealthy", state == "exited":
		return NewHealthProblem(id, state, message, time.Time{})
	case endpoint >= 0:
		text = strings.Replace(text, areDiscarded, areLost, 1)
		return newDeliveryProblem(queues[endpoint], text, now)
	case strings.Contains(rest, " behind in reading "):
		return newReadLagProblem(id, text, time.Time{})
	case strings.HasPrefix(text, configRejected):
		return newRejectionProblem(strings.TrimPrefix(text, configRejected))
	case strings.Contains(rest, " skipped in the last "):
		return newSkipProblem(text, time.Time{})
	case strings.Contains(rest, " dropped by "):
		return parseLoss(text)
	case strings.Contains(text, " aside "):
		return NewFaultProblem(text, "")
	}
	return NewMembershipProblem(text)
}

// parseLoss classifies a sentence such as "2 lines dropped by ID in the last 1m0s: REASON".
func parseLoss(text string) NodeProblem {
	_, after, _ := strings.Cut(text, " dropped by ")
	id, _, _ := strings.Cut(after, " ")
	_, reason, _ := strings.Cut(after, ": ")

	p := newWarning(strings.Replace(text, " dropped by ", " lost by ", 1), reason, findDeliveryRunbooks(id).lost)
	p.About = AboutDelivery
	p.Component = id
	p.Severity = SeverityLost
	return p
}
