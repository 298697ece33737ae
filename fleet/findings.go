package fleet

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
)

// describeFinding returns a finding as a sentence.
func describeFinding(f accounting.Finding) string {
	subject := f.Component
	if f.Step != "" {
		subject = fmt.Sprintf("%s, %.120s,", f.Component, f.Step)
	}

	item := strings.TrimSuffix(string(f.Unit), "s")
	span := f.Span.Round(time.Second)
	reason := FormatCause(f.Reason)

	share := humanize.CountOf(int(f.Count), item)
	if f.Total >= f.Count {
		share = humanize.Number(int(f.Count)) + " of " + humanize.CountOf(int(f.Total), item)
	}
	counted := fmt.Sprintf("%s in the last %s: %s", share, span, reason)

	switch {
	case f.Kind == accounting.Discards && f.Response != "":
		return fmt.Sprintf("at least %s lost by %s in the last %s: %s: %s",
			humanize.CountOf(int(f.Count), item), f.Component, span, reason, f.Response)
	case f.Kind == accounting.Discards:
		return fmt.Sprintf("%s lost by %s in the last %s: %s", humanize.CountOf(int(f.Count), item), f.Component, span, reason)
	case f.Kind == accounting.DropsAll:
		return fmt.Sprintf("%s drops %d %% of %s since the reload at %s (%.0f %% before)",
			subject, 100*f.Count/max(f.Total, 1), f.Unit, humanize.TimeInUTC(f.Reloaded), 100*f.ShareBefore)
	case f.Kind == accounting.IsCutOff:
		return fmt.Sprintf("%s delivers no %s since the reload at %s: %s", subject, f.Unit, humanize.TimeInUTC(f.Reloaded), reason)
	case f.Kind == accounting.IsDeadEnd:
		return fmt.Sprintf("%s has had %s since the start, but %s", f.Component, humanize.CountOf(int(f.Count), item), describeDeadEnd(f))
	case f.Kind == accounting.IsSilent:
		return fmt.Sprintf("%s has had no %s since it was changed by the reload at %s", subject, f.Unit, humanize.TimeInUTC(f.Reloaded))
	case f.Kind == accounting.Fails && f.Unit == accounting.Requests:
		return subject + " rejected " + counted
	case f.Kind == accounting.Fails:
		return subject + " lost " + counted
	case f.Kind == accounting.Returns:
		return subject + " could not forward " + counted
	case f.Kind == accounting.HasErrors:
		return subject + " had errors for " + counted
	case f.Kind == accounting.IsDown:
		return subject + " cannot query its server: " + reason
	}
	return subject + ": " + reason
}

func describeFindings(list []accounting.Finding) (texts []string) {
	for _, f := range list {
		texts = append(texts, describeFinding(f))
	}
	return texts
}

// A fleetFinding is the sum of the findings with one cause.
type fleetFinding struct {
	accounting.Finding
	nodes []string

	hasEnded  bool // the last loss is some time ago
	isPartial bool // nodes with another configuration keep the items that these drop
}

// hasCause ignores the text of an error, which differs between items.
func (ff fleetFinding) hasCause(f accounting.Finding) bool {
	isSameSource := ff.Component == f.Component && ff.Step == f.Step && ff.Endpoint == f.Endpoint
	isSameKind := ff.Kind == f.Kind && ff.Unit == f.Unit && ff.Status == f.Status
	isSameReason := f.Kind != accounting.Discards || ff.Reason == f.Reason
	isSameOwner := ff.Tenant == f.Tenant && ff.Job == f.Job && ff.App == f.App
	return isSameSource && isSameOwner && isSameKind && isSameReason && condition.IsSameReason(ff.Cause, f.Cause)
}

// overrideSeverity returns the severity of the finding if it differs from that of its rule, or "".
func (ff fleetFinding) overrideSeverity() Severity {
	keepsSome := !ff.KeepsNearlyNothing() || ff.isPartial
	switch {
	case ff.Kind == accounting.HasErrors && ff.Unit == accounting.Scrapes: // the metrics of a failed query are missing
		return SeverityLost
	case ff.IsExplicit && ff.Count < ff.Total: // as with the rules that divvy fleet volume proposes
		return SeverityNote
	case ff.Kind == accounting.DropsAll && keepsSome:
		return SeverityWarning
	case ff.IsSendersError() && ff.Unit == accounting.Requests: // in contrast, nobody repeats the invalid items of a request
		return SeverityWarning
	}
	return ""
}

// describeCause returns the finding without its component and its counts.
func (ff fleetFinding) describeCause() string {
	switch ff.Kind {
	case accounting.DropsAll:
		return fmt.Sprintf("%.120s drops %d %% of %s", cmp.Or(ff.Step, "it"), 100*ff.Count/max(ff.Total, 1), ff.Unit)
	case accounting.IsSilent:
		return fmt.Sprintf("no %s since a reload changed it", ff.Unit)
	case accounting.IsDeadEnd:
		return describeDeadEnd(ff.Finding)
	case accounting.IsLate:
		return "samples arrive later than delay allows"
	case accounting.Resets:
		return "the inputs of a counter keep falling"
	case accounting.IsDown:
		return FormatCause("cannot query its server: " + ff.Reason)
	case accounting.HasErrors:
		return FormatCause(fmt.Sprintf("%.120s fails: %s", cmp.Or(ff.Step, "it"), ff.Reason))
	case accounting.Returns:
		return ff.prefixReason("cannot be forwarded")
	case accounting.Fails, accounting.Discards:
		return joinClauses(ff.prefixReason(ff.describeLoss()), ff.Response)
	}
	return FormatCause(ff.Reason)
}

// describeLoss returns the fate of the items that fail.
func (ff fleetFinding) describeLoss() string {
	fate := "lost"
	if ff.Unit == accounting.Requests {
		fate = "rejected"
	}

	if ff.hasEnded {
		return "were " + fate + ", which has ended"
	}
	return "are " + fate
}

// describeEnd returns a clause about the end of a loss, or "".
func (ff fleetFinding) describeEnd() string {
	if !ff.hasEnded {
		return ""
	}
	return "; this ended at " + humanize.TimeInUTC(ff.Latest)
}

// prefixReason returns the reason after the fate of the items, such as "lines are lost: REASON".
func (ff fleetFinding) prefixReason(fate string) string {
	return strings.TrimSuffix(fmt.Sprintf("%s %s: %s", ff.Unit, fate, FormatCause(ff.Reason)), ": ")
}

// identifyFinding returns a problem with the fields that identify a finding.
func identifyFinding(f accounting.Finding) Problem {
	p := Problem{Code: condition.Code(f.Kind), Component: f.Component, Endpoint: cmp.Or(f.Endpoint, f.Step), Status: f.Status}
	p.Reason = f.Cause
	p.Tenant = f.Tenant
	p.Job = f.Job
	p.App = f.App

	// A receiver may reject some requests at one time and all at another, which is the same problem.
	if f.Kind == accounting.Discards && f.Status != 0 {
		p.Code = condition.ReceiverRejects
	}
	return p
}

// newProblem returns the finding as a problem of the fleet.
func (ff fleetFinding) newProblem() Problem {
	p := identifyFinding(ff.Finding)
	p.Severity = ff.overrideSeverity()
	p.Since = ff.Since
	p.Nodes = NewNodeSet(ff.nodes...)
	p.Text = humanize.List(ff.nodes) + ": " + ff.addSubjects(describeFinding(ff.Finding)) + ff.describeEnd()
	p.Cause = ff.addSubjects(ff.describeCause())
	return ApplyRule(p)
}

// addSubjects returns text with the job, the tenant and the example of the finding, as far as it has them.
func (ff fleetFinding) addSubjects(text string) string {
	if ff.Job != "" {
		text += fmt.Sprintf(", in job %.100s", ff.Job)
	}
	if ff.App != "" {
		text += fmt.Sprintf(" (%.100s)", ff.App)
	}
	return addExample(addTenant(text, ff.Tenant), ff.Example)
}

// sumFindings adds up the findings of all nodes by cause.
func sumFindings(nodes []Node) (sums []fleetFinding) {
	for i := range nodes {
		for _, f := range nodes[i].Findings {
			if f.Kind == accounting.IsLate && followsMembershipChange(nodes, f.Latest) {
				continue
			}

			f.Since = cmp.Or(f.Since, f.Reloaded)
			sums = addToSums(sums, f, nodes[i].Name)
		}
	}
	return sums
}

// addToSums adds the finding of a node to the sum with its cause, or appends one.
func addToSums(sums []fleetFinding, f accounting.Finding, node string) []fleetFinding {
	i := slices.IndexFunc(sums, func(s fleetFinding) bool { return s.hasCause(f) })
	if i < 0 {
		return append(sums, fleetFinding{Finding: f, nodes: []string{node}})
	}

	s := &sums[i]
	s.Count += f.Count
	if s.Total > 0 && f.Total > 0 {
		s.Total += f.Total
	} else {
		s.Total = 0 // not known
	}

	s.Example = cmp.Or(s.Example, f.Example)
	s.Response = cmp.Or(s.Response, f.Response)
	s.Span = max(s.Span, f.Span)
	s.Since = ChooseEarlier(s.Since, f.Since)
	s.nodes = slices.Compact(append(s.nodes, node))

	isUnknown := f.Latest.IsZero()
	if isUnknown || (!s.Latest.IsZero() && f.Latest.After(s.Latest)) {
		s.Latest = f.Latest
	}
	return sums
}

// lossPause is the time without a loss after which it has ended. Samples also get a scrape interval.
const lossPause = 15 * time.Second

// HasLossEnded reports whether a finding is about a loss that has not recurred for a while.
func (f *Status) HasLossEnded(loss accounting.Finding) bool {
	pause := lossPause
	if loss.Unit == accounting.Samples {
		pause += findScrapeInterval(f.Nodes)
	}

	isLoss := loss.Kind == accounting.Fails || loss.Kind == accounting.Discards
	return isLoss && !loss.Latest.IsZero() && f.At.Sub(loss.Latest) >= pause
}

// addFindings adds the findings that hold for the fleet to the other problems of its nodes. The items
// that an endpoint loses extend the problem about its receiver.
func addFindings(list []Problem, f *Status) []Problem {
	ofNodes := len(list)
	for _, sum := range sumFindings(f.Nodes) {
		s, holds := judgeByFleet(sum, f)
		if !holds {
			continue
		}

		s.hasEnded = f.HasLossEnded(s.Finding)
		if i := slices.IndexFunc(list[:ofNodes], s.isLossOf); i >= 0 {
			list[i] = s.addLossTo(list[i])
		} else {
			list = append(list, s.newProblem())
		}
	}
	return list
}

// isLossOf reports whether the finding counts the items that are lost because of p.
func (ff fleetFinding) isLossOf(p Problem) bool {
	loss := identifyFinding(ff.Finding)
	isSameReceiver := p.Component == loss.Component && (loss.Endpoint == "" || p.Endpoint == loss.Endpoint)
	isCause := p.Code == loss.Code || explains(p.Code, loss.Code)
	hasOwnReason := loss.Reason != "" && loss.Reason != p.Reason
	return ff.Kind == accounting.Discards && isSameReceiver && isCause && !hasOwnReason
}

// addLossTo returns the problem of an endpoint with the items that it has lost.
func (ff fleetFinding) addLossTo(p Problem) Problem {
	items := humanize.CountOf(int(ff.Count), strings.TrimSuffix(string(ff.Unit), "s"))
	p.Text += fmt.Sprintf(" (%s lost in the last %s: %s%s)", items, ff.Span.Round(time.Second), ff.Reason, ff.describeEnd())
	if p.Severity != SeverityLost {
		p.Severity = SeverityLost
		p.Cause += "; " + ff.describeCause()
	}

	p.Text = ff.addSubjects(p.Text)
	p.Cause = ff.addSubjects(p.Cause)
	p.Since = ChooseEarlier(p.Since, ff.Since)
	p.Nodes = NewNodeSet(append(p.Nodes.Names(), ff.nodes...)...)
	return p
}
