package report

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/internal/runtime/accounting"
	"github.com/divvy-collector/divvy/internal/runtime/condition"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Builds up to 0.4.0 report no codes, and the oldest ones only the sentences in Node.Problems. This
// file derives the typed values from their reports. No other file classifies a sentence.

// upgradeNode returns n with a code for each of its problems and notes.
func upgradeNode(n Node, now time.Time) Node {
	if len(n.Conditions) == 0 {
		n.Conditions = parseNotes(n.Notes)
	}
	if len(n.Details) == 0 {
		n.Details = parseProblems(n.Problems[min(len(n.Findings), len(n.Problems)):], n.Queues, now)
		return n
	}

	n.Details = slices.Clone(n.Details)
	for i, p := range n.Details {
		if p.Code == "" {
			n.Details[i] = upgradeProblem(p, n.Queues, now)
		}
	}
	return n
}

func upgradeProblem(p NodeProblem, queues []status.Endpoint, now time.Time) NodeProblem {
	switch p.Runbook {
	case runbookNodeFault:
		p.Code = condition.NodeFault
	case runbookAbandoned:
		p.Code = condition.QueueAbandoned
		p.Endpoint = strings.Replace(p.Key, " abandoned ", " ", 1)
	default:
		since := p.Since
		p = parseProblem(p.Text, queues, now)
		p.Since = cmp.Or(since, p.Since)
	}
	return p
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
		isURL := func(word string) bool { return strings.TrimRight(word, ":;,") == e.URL }
		return e.Component == id && slices.ContainsFunc(strings.Fields(rest), isURL)
	})

	switch {
	case state == "unhealthy", state == "exited":
		return NewHealthProblem(id, state, message, time.Time{})
	case endpoint >= 0:
		e := queues[endpoint]
		code := cmp.Or(classifyDelivery(e, now), condition.QueueBehind) // the peer's clock may be ahead
		p := newDeliveryProblem(code, e, now)
		p.Text = strings.Replace(text, areDiscarded, areLost, 1)
		return p
	case strings.Contains(rest, " behind in reading "):
		return newReadLagProblem(id, text, 1, time.Time{})
	case strings.HasPrefix(text, configRejected):
		return newRejectionProblem(strings.TrimPrefix(text, configRejected))
	case strings.Contains(rest, " skipped in the last "):
		return newSkipProblem(text, time.Time{})
	case strings.Contains(rest, " dropped by "):
		return parseLoss(text, queues)
	case strings.Contains(text, " aside "):
		return NewFaultProblem(text, "")
	}
	return NewMembershipProblem(text)
}

// NewHealthProblem returns the problem of a component whose state is unhealthy or exited. It derives
// the code from the message, unlike Node.Conditions.
func NewHealthProblem(id, state, message string, since time.Time) NodeProblem {
	code := condition.ComponentUnhealthy
	if state == "exited" {
		code = condition.ComponentExited
	} else if blockedWriter.MatchString(message) {
		code = condition.WriterBlocked
	}
	return describeCondition(condition.Condition{Code: code, Component: id, Since: since, Detail: message})
}

var blockedWriter = regexp.MustCompile(`(^|[:,] )the receiver `)

// membershipPhrases identify the sentences about membership. The first match counts.
var membershipPhrases = []struct {
	phrase string
	code   condition.Code
}{
	{"peers were expected", condition.PeersMissing},
	{"--cluster.node-name", condition.NameConflict},
	{"--cluster.locality", condition.LocationUnknown},
	{"clock is ", condition.ClockSkew},
	{"withdrawn after", condition.NodeWithdrawn},
	{"certificate", condition.CertificateFailing},
	{"secret", condition.SecretFailing},
}

// NewMembershipProblem returns a problem with a node's name, clock, peers or location. It derives the
// code from the text, unlike Node.Conditions.
func NewMembershipProblem(text string) NodeProblem {
	if strings.HasPrefix(text, "fewer than ") {
		shortfall, start, _ := strings.Cut(text, " since ")
		since, _ := time.Parse(time.RFC3339, start)
		p := describeCondition(condition.Condition{Code: condition.ClusterTooSmall, Since: since, Detail: shortfall})
		p.Text = text
		return p
	}

	for _, m := range membershipPhrases {
		if strings.Contains(text, m.phrase) {
			return describeCondition(condition.Condition{Code: m.code, Detail: text})
		}
	}
	return NewFaultProblem(text, "")
}

// parseNotes classifies the sentences of Node.Notes.
func parseNotes(texts []string) (list []condition.Condition) {
	for _, text := range texts {
		c := condition.Condition{Code: condition.Remark, Detail: text}
		if id, detail, ok := strings.Cut(text, ": "); ok && !strings.Contains(id, " ") {
			c.Component = id
			c.Detail = detail
		}

		switch {
		case strings.HasPrefix(c.Detail, "it forwards to no component"):
			c.Code = condition.NotConnected
		case strings.HasPrefix(c.Detail, "the password of the http block"):
			c.Code = condition.PeerRoutesOpen
		}
		list = append(list, c)
	}
	return list
}

// parseLoss classifies a sentence such as "2 lines dropped by ID in the last 1m0s: REASON".
func parseLoss(text string, queues []status.Endpoint) NodeProblem {
	_, after, _ := strings.Cut(text, " dropped by ")
	id, _, _ := strings.Cut(after, " ")
	_, reason, _ := strings.Cut(after, ": ")

	f := upgradeFinding(accounting.Finding{Kind: accounting.Discards, Component: id, Reason: reason}, queues)
	p := identifyFinding(f)
	p.Text = strings.Replace(text, " dropped by ", " lost by ", 1)
	p.Cause = formatCause(reason)
	return newNodeProblem(p)
}

// upgradeFinding adds the endpoint and the status to a finding about the losses of a queue.
func upgradeFinding(f accounting.Finding, queues []status.Endpoint) accounting.Finding {
	if f.Kind != accounting.Discards || f.Endpoint != "" {
		return f
	}

	f.Status = parseFailure(f.Reason).Status
	for _, e := range queues {
		for reason := range e.Dropped {
			if e.Component == f.Component && e.DropReason(reason) == f.Reason {
				f.Endpoint = e.URL
				f.Status = findRejectionStatus(reason)
				return f
			}
		}
	}
	return f
}

// findFailure returns the last failure of an endpoint of any build.
func findFailure(e status.Endpoint) condition.Failure {
	return upgradeFailure(e.Failure, cmp.Or(e.LastFailure, e.Err))
}

// upgradeFailure returns f or, if that is not set, the failure that err describes.
func upgradeFailure(f condition.Failure, err string) condition.Failure {
	if f != (condition.Failure{}) {
		return f
	}
	return parseFailure(err)
}

// httpError matches the status and the body in the error of a request.
var httpError = regexp.MustCompile(`(?:^|HTTP (?:status )?|answered )([345]\d\d)\b[^:]*(?:: (.+))?`)

// networkContext matches the parts of an error that condition.Summarise omits.
var networkContext = regexp.MustCompile(
	`(Get|Post) "[^"]*": |(dial|read|write) (tcp|udp|unix)( \S+)?: ((connect|read|write): )?|lookup \S+( on \S+)?: `)

func parseFailure(err string) condition.Failure {
	if match := httpError.FindStringSubmatch(err); match != nil {
		code, _ := strconv.Atoi(match[1])
		return condition.Failure{Status: code, Detail: match[2]}
	}
	return condition.Failure{Detail: networkContext.ReplaceAllString(err, "")}
}

// summariseScrapeError returns the Cause for an Outage that has only an error.
func summariseScrapeError(err string) string {
	err, _, _ = strings.Cut(err, ": {") // the labels of a series follow the reason
	return summariseFailure(parseFailure(err))
}

// upgradeDownError restores the DownGroup.Err of a timeout, which 0.4.0 cuts to a text such as "2s)".
func upgradeDownError(err string) string {
	timeout, isCut := strings.CutSuffix(err, ")")
	if _, parseErr := time.ParseDuration(timeout); isCut && parseErr == nil {
		return "the scrape timed out after " + timeout + " (scrape_timeout)"
	}
	return err
}
