package ui

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/targets"
)

const (
	shownOtherJobs = 30
	shownChips     = 12 // of a target
)

// A jobGroup is a job with the counts of all its matching targets, and its rows on one page.
type jobGroup struct {
	fleet.Counts
	Name string
	URL  string // of the list of its targets
	Rows []targetRow

	IsMixed bool // it has the rows of all jobs, and neither a name nor counts
}

// Total returns the number of its matching targets.
func (g jobGroup) Total() int { return g.Up + g.Down + g.Unknown }

// Percent returns n as a percentage of its targets.
func (g jobGroup) Percent(n int) string { return formatBarWidth(int64(n), int64(g.Total())) }

// groupByJob sets the jobs of the page. Groups are in the order of their first rows. They would undo
// any order other than by health, so all rows are then in one group.
func (p *targetsPage) groupByJob(f fleet.Status, found targets.Page) {
	newGroup := func(job string) jobGroup {
		link := p.Link.With("q", "{job="+strconv.Quote(job)+"}", "l", "")
		return jobGroup{Counts: found.Jobs[job], Name: job, URL: link}
	}

	order := p.Link.Get("sort")
	isMixed := order != "" && order != p.Link.defaultSort && len(found.Jobs) > 1
	if isMixed && len(found.Targets) > 0 {
		p.Groups = []jobGroup{{IsMixed: true}}
	}

	positions := map[string]int{}
	for _, t := range found.Targets {
		row := targetRow{Placement: t, Self: t.Owner == f.Asked, Nodes: len(f.Nodes), ShowsJob: isMixed}
		if isMixed {
			p.Groups[0].Rows = append(p.Groups[0].Rows, row)
			continue
		}

		job := targets.NameJob(&t.Target)
		if _, ok := positions[job]; !ok {
			positions[job] = len(p.Groups)
			p.Groups = append(p.Groups, newGroup(job))
		}

		g := &p.Groups[positions[job]]
		g.Rows = append(g.Rows, row)
	}

	var others []string
	for job := range found.Jobs {
		if _, ok := positions[job]; !ok {
			others = append(others, job)
		}
	}
	slices.SortFunc(others, func(a, b string) int {
		return cmp.Or(found.Jobs[b].Down-found.Jobs[a].Down, cmp.Compare(a, b))
	})

	for _, job := range others[:min(len(others), shownOtherJobs)] {
		p.OtherJobs = append(p.OtherJobs, newGroup(job))
	}
	p.MoreJobs = len(others) - len(p.OtherJobs)
}

// Chips returns the first labels that neither the address nor the heading of the job shows.
func (t targetRow) Chips() []labelPair {
	list := t.listOtherLabels()
	return list[:min(len(list), shownChips)]
}

// MoreChips returns the number of labels that Chips omits.
func (t targetRow) MoreChips() int { return max(len(t.listOtherLabels())-shownChips, 0) }

func (t targetRow) listOtherLabels() []labelPair {
	return slices.DeleteFunc(labelPairs(t.Labels), func(l labelPair) bool {
		isInHeading := l.Name == model.JobLabel && !t.ShowsJob
		return isInHeading || (l.Name == model.InstanceLabel && t.isAddress(l.Value))
	})
}

// isAddress reports whether text is the URL of the target, or its host and port.
func (t targetRow) isAddress(text string) bool {
	parsed, err := url.Parse(t.URL)
	return text == t.URL || (err == nil && text == parsed.Host)
}
