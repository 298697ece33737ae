package report

import (
	"regexp"
	"strings"

	"github.com/divvy-collector/divvy/internal/runtime/accounting"
	"github.com/divvy-collector/divvy/internal/runtime/condition"
)

// This file writes the fields by which builds up to 0.4.0 merge problems. No decision of this build
// depends on them.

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

// legacyRanks has the values of NodeProblem.Rank other than 0.
var legacyRanks = map[condition.Code]int{
	condition.QueueWaiting:    -1,
	condition.ReceiverFailing: 1,
	condition.ReceiverRejects: 2,
}

// nodeSpecificText matches the parts of a message that vary between nodes: the start time, the lag,
// the local port and the backoff.
var nodeSpecificText = regexp.MustCompile(
	`\bsince (\d\d:\d\d:\d\d \w+|\d{4}-\S+)|\bis \S+ behind\b|\S+:\d+->|; next attempt in \d+ s$`)

// configPath matches the names of files in the error of a configuration, which may differ between
// nodes: before a position, as an absolute path, or by their extension.
var configPath = regexp.MustCompile(`(?:^|; )[^;]*?(:\d+:\d+: )|(?:^|[\s"])/[^\s":]*|[^\s"]+\.alloy\b`)

// formatLegacyKey returns the NodeProblem.Key that an older build has for the same fault.
func formatLegacyKey(p Problem) string {
	receiver := p.Component + " " + p.Endpoint
	switch {
	case p.Code == condition.ConfigRejected:
		return configRejected + configPath.ReplaceAllString(strings.TrimPrefix(p.Text, configRejected), "$1")
	case p.Code == condition.ReadingBehind:
		return p.Component + " reading"
	case p.Code == condition.QueueAbandoned:
		return strings.Replace(p.Endpoint, " ", " abandoned ", 1)
	case p.Code == condition.QueueRelayed:
		return receiver + " relayed"
	case p.Code == condition.TenantsFailing:
		return receiver + " tenants"
	case p.About == AboutDelivery:
		return receiver
	case p.Endpoint != "", p.Count > 0 && p.Code != condition.ComponentUnhealthy: // older builds do not have such a fault themselves
		return p.Component + " " + string(p.Code)
	}
	return nodeSpecificText.ReplaceAllString(p.Text, "")
}
