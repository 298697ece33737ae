package ui

import (
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A balanceView describes how evenly the load is distributed, and how to improve that.
type balanceView struct {
	Tone        string
	Description string
	Problems    []string           // problems that no placement can solve, each with a remedy
	At          time.Time          // of the measurement
	Loads       map[string]float64 // of nodes, as multiples of their fair shares; nil: not known
}

// Load formats the load of a node. It returns "" if the load is unknown.
func (v balanceView) Load(node string) string {
	if load, ok := v.Loads[node]; ok {
		return fmt.Sprintf("%.2f×", load)
	}
	return ""
}

// Heavy reports whether a node has more than its fair share.
func (v balanceView) Heavy(node string) bool { return v.Loads[node] > maxEvenLoad }

// maxEvenLoad is the largest multiple of the fair share that counts as even.
const maxEvenLoad = 1.05

// newBalanceView describes the latest balance state that any node reports. The view is empty if
// there is none.
func newBalanceView(nodes []fleet.Node, sharesDiscovery bool) (v balanceView) {
	var s *balance.State
	for _, n := range nodes {
		if n.Balance == nil {
			continue
		}
		if s == nil || n.Balance.At.After(s.At) {
			s = n.Balance
		}
	}
	if s == nil {
		return v
	}

	hasGainedLoad := func(n fleet.Node) bool {
		hadNoLoad := n.From.After(s.At) || slices.Contains(s.Loads, balance.Share{Node: n.Name})
		return n.Load.Series > 0 && hadNoLoad
	}
	if len(s.Loads) > 0 && slices.ContainsFunc(nodes, hasGainedLoad) {
		v.Description = "Targets have moved since the load was measured. The next measurement follows within a minute."
		return v
	}

	v.Tone, v.Description = describeBalance(s, sharesDiscovery)
	v.At = s.At
	if len(s.OversizedTargets) > 0 && s.Busiest != "" {
		v.Description += " These figures count a target that is too large for one node as one fair share; " +
			"the Load column shows its full size."
	}

	v.Description += describeScale(nodes)

	for _, l := range s.Loads {
		if v.Loads == nil {
			v.Loads = map[string]float64{}
		}
		v.Loads[l.Node] = l.Load
	}

	for _, g := range s.OversizedTargets {
		v.Problems = append(v.Problems, describeHeavyTarget(g))
	}
	if text := describeMemoryShortage(s); text != "" {
		v.Problems = append(v.Problems, text)
	}
	return v
}

// describeScale returns a sentence about the needed nodes with a leading space, or "".
func describeScale(nodes []fleet.Node) string {
	for _, n := range nodes {
		if n.Scale != nil {
			return fmt.Sprintf(" An autoscaler would run %s: %s.", plural(n.Scale.Needed, "node"), n.Scale.Reason)
		}
	}
	return ""
}

// describeHeavyTarget describes a target that exceeds a node's fair share, with a remedy.
func describeHeavyTarget(g balance.Heavy) string {
	var subject, remedy string
	switch g.Unit {
	case "":
		subject = fmt.Sprintf("%s on %s has %s series,", g.URL, g.Node, humanize.Short(float64(g.Series)))
		remedy = "Drop series at the source, split the target by parameters"
	case status.Lines:
		subject = fmt.Sprintf("%s on %s costs", capitalise(g.URL), g.Node)
		remedy = "Write fewer lines, read the log from its file with loki.source.file"
	default:
		subject = fmt.Sprintf("The %s of %s on %s cost", g.Unit, g.URL, g.Node)
		remedy = "Collect fewer profile types, or collect them less often"
	}

	return fmt.Sprintf("%s %.1f times the fair share of a node, so no placement helps. %s, or run fewer and larger nodes.",
		subject, g.Share, remedy)
}

// describeMemoryShortage returns a notice if nodes are short of memory, and otherwise "".
func describeMemoryShortage(s *balance.State) string {
	switch {
	case s.Room.Missing > 0:
		return fmt.Sprintf("There is no room for %s series: run %s of this size, or give the nodes more memory.",
			humanize.Short(float64(s.Room.Series)), plural(s.Room.Missing, "more node"))
	case len(s.Full) > 0:
		return fmt.Sprintf("%s %s short of memory, and %s no more targets.",
			joinNames(s.Full), humanize.Verb(len(s.Full), "is", "are"), humanize.Verb(len(s.Full), "gets", "get"))
	}
	return ""
}

// describeBalance describes the current load and the planned moves.
func describeBalance(s *balance.State, sharesDiscovery bool) (tone, text string) {
	busiest := fmt.Sprintf("%s carries %.2f times its fair share of the load", s.Busiest, s.Worst)
	moves := fmt.Sprintf("%s to other nodes", plural(s.Targets, "target"))
	if sharesDiscovery { // the pods of a host move together, and count as one
		moves = fmt.Sprintf("%s or %s to other nodes",
			plural(s.Targets, "host"), humanize.Verb(s.Targets, "other target", "other targets"))
	}

	switch {
	case s.Busiest == "":
		return "busy", "It is not known how even the load is: " + s.Paused + "."
	case s.Targets == 0 && s.Worst <= maxEvenLoad:
		return "good", fmt.Sprintf("The load is even: the busiest node, %s, carries %.2f times its fair share.",
			s.Busiest, s.Worst)
	case s.Targets == 0:
		return "busy", busiest + ". No move of targets would help enough."
	case s.After > s.Worst-0.005 && s.Paused == "":
		return "busy", fmt.Sprintf("%s. Moving %s helps other nodes or zones, but not that one.", busiest, moves)
	case s.Acts:
		return "good", fmt.Sprintf("%s. Moving %s brings that to %.2f.", busiest, moves, s.After)
	case s.Paused != "":
		return "busy", fmt.Sprintf("%s. Moving %s would bring that to %.2f, but not now: %s.",
			busiest, moves, s.After, s.Paused)
	}
	return "busy", fmt.Sprintf("%s. Moving %s would bring that to %.2f; --cluster.balance=on does it.",
		busiest, moves, s.After)
}
