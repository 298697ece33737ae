package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet/report/words"
	"github.com/divvy-collector/divvy/internal/runtime/accounting"
)

// describeFinding returns a finding as a sentence.
func describeFinding(f accounting.Finding) string {
	subject := f.Component
	if f.Step != "" {
		subject = fmt.Sprintf("%s, %.120s,", f.Component, f.Step)
	}

	item := strings.TrimSuffix(string(f.Unit), "s")
	span := f.Span.Round(time.Second)
	reason := fmt.Sprintf("%.400s", strings.Join(strings.Fields(f.Reason), " "))
	counted := fmt.Sprintf("%s of %s in the last %s: %s",
		words.Number(int(f.Count)), words.Count(int(f.Total), item), span, reason)

	switch {
	case f.Kind == accounting.Discards:
		return fmt.Sprintf("%s dropped by %s in the last %s: %s", words.Count(int(f.Count), item), f.Component, span, reason)
	case f.Kind == accounting.DropsAll:
		return fmt.Sprintf("%s drops %d %% of %s since the reload at %s (%.0f %% before)",
			subject, 100*f.Count/max(f.Total, 1), f.Unit, words.Time(f.Reloaded), 100*f.ShareBefore)
	case f.Kind == accounting.Fails && f.Unit == accounting.Requests:
		return subject + " rejected " + counted
	case f.Kind == accounting.Fails:
		return subject + " failed for " + counted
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
}

// hasCause ignores the text of an error, which differs between items.
func (ff fleetFinding) hasCause(f accounting.Finding) bool {
	isSameSource := ff.Component == f.Component && ff.Step == f.Step
	isSameKind := ff.Kind == f.Kind && ff.Unit == f.Unit
	isSameReason := f.Kind != accounting.Discards || ff.Reason == f.Reason
	return isSameSource && isSameKind && isSameReason
}

// isLoss reports whether the finding means that data is lost, and not only late.
func (ff fleetFinding) isLoss() bool {
	switch ff.Kind {
	case accounting.HasErrors:
		return ff.Unit == accounting.Scrapes // the metrics of a failed query are missing
	case accounting.Returns, accounting.Grows, accounting.IsLate, accounting.Resets:
		return false
	}
	return true
}

// sumFindings adds up the findings of all nodes by cause.
func sumFindings(nodes []Node) (sums []fleetFinding) {
	for i := range nodes {
		for _, f := range nodes[i].Findings {
			at := slices.IndexFunc(sums, func(s fleetFinding) bool { return s.hasCause(f) })
			if at < 0 {
				sums = append(sums, fleetFinding{f, []string{nodes[i].Name}})
				continue
			}

			s := &sums[at]
			s.Count += f.Count
			s.Total += f.Total
			s.Span = max(s.Span, f.Span)
			s.nodes = slices.Compact(append(s.nodes, nodes[i].Name))
		}
	}
	return sums
}

// addFindings adds the findings of all nodes to their other problems. The items that a receiver
// keeps rejecting extend the problem about that receiver.
func addFindings(list []Problem, nodes []Node) []Problem {
	for _, s := range sumFindings(nodes) {
		p := Problem{
			Text:      words.List(s.nodes) + ": " + describeFinding(s.Finding),
			About:     AboutComponent,
			Component: s.Component,
			IsLoss:    s.isLoss(),
		}

		if s.Kind == accounting.Discards {
			p.About = AboutDelivery
			i := slices.IndexFunc(list, func(p Problem) bool {
				return p.Component == s.Component && strings.Contains(p.Text, areDiscarded)
			})
			if i >= 0 {
				list[i].Text += fmt.Sprintf(" (%s in the last %s: %s)",
					words.Number(int(s.Count)), s.Span.Round(time.Second), s.Reason)
				continue
			}
		}
		list = append(list, p)
	}
	return list
}
