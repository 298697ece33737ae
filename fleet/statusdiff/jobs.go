package statusdiff

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/fleet"
)

// maxFirstScrape is how long after a change the gate waits for the first scrape of a job, as for rates.
const maxFirstScrape = 135 * time.Second

// sumJobs adds up the jobs of all nodes, except those whose removal is intended. A key has either a name, an
// application, or a component that reads files.
func (c *comparison) sumJobs(f *fleet.Status) map[fleet.Job]fleet.Counts {
	sums := map[fleet.Job]fleet.Counts{}
	add := func(key fleet.Job, n fleet.Counts) {
		sum := sums[key]
		sums[key] = fleet.Counts{Up: sum.Up + n.Up, Down: sum.Down + n.Down, Unknown: sum.Unknown + n.Unknown}
	}

	for _, j := range slices.DeleteFunc(f.ListJobs(), c.isRemovedJob) {
		j.Up -= j.Emptied

		if j.Name != "" && !j.IsOfPod && !isInForeach(j.Name) {
			add(fleet.Job{Name: c.findName(j.Name), IsLog: j.IsLog}, j.Counts) // by default, a job is named after its component
		}
		if j.App != "" {
			add(fleet.Job{App: j.App}, j.Counts)
		}
		if j.IsLog && !isInForeach(j.Component) {
			add(fleet.Job{Component: c.findName(j.Component), IsLog: true}, j.Counts)
		}
	}
	return sums
}

func (c *comparison) isRemoved(name string) bool {
	return name != "" && slices.Contains(c.removed, name)
}

func (c *comparison) isRemovedJob(j fleet.Job) bool {
	return slices.ContainsFunc([]string{j.Name, j.Component, j.App, path.Base(j.App)}, c.isRemoved)
}

// listLostJobs returns a problem for each job that has no healthy target or no file left, and the jobs
// whose targets have not been scraped yet.
func (c *comparison) listLostJobs() (list []fleet.Problem, pending []string) {
	if c.after.ListJobs() == nil {
		return nil, nil
	}

	after := c.sumJobs(c.after)
	for key, old := range c.sumJobs(c.before) {
		now, exists := after[key]
		hasWorked := old.Up > 0 || (old.Unknown > 0 && !exists)

		switch {
		case !hasWorked || now.Up > 0:
		case now.Unknown == 0:
			isEmptied := exists && now.Down == 0
			list = append(list, fleet.NewLostJobProblem(key, describeLoss(key, old.Up+old.Unknown, isEmptied)))
		case !key.IsLog && c.measureAge() < maxFirstScrape:
			pending = append(pending, cmp.Or(key.Name, key.App))
		}
	}

	slices.SortFunc(list, func(a, b fleet.Problem) int { return cmp.Compare(a.Text, b.Text) })
	return list, pending
}

func describeLoss(key fleet.Job, before int, isEmptied bool) string {
	subject := cmp.Or(key.App, "it")
	if key.Name != "" {
		subject = "job " + key.Name
	}

	loss := "has no healthy target left"
	switch {
	case key.IsLog:
		loss = "has no file left"
	case isEmptied:
		loss = "loses all samples of its targets to relabelling rules"
	}
	return fmt.Sprintf("%s %s (%d in the baseline); if that is intended, pass --expect-removed=%s",
		subject, loss, before, cmp.Or(key.Name, key.App, key.Component))
}

// removalFactor allows for a writer with two endpoints, and for the error of the rates.
const removalFactor = 2.5

// isExplainedByRemoval reports whether the jobs and components that were removed on purpose account for a
// fall in volume.
func (c *comparison) isExplainedByRemoval(change fleet.FlowChange) bool {
	removed := 0.0
	for _, f := range listFlows(c.before) {
		if c.isRemoved(f.Component) && f.Unit == change.Unit {
			removed += f.Out.Settled
		}
	}

	for _, j := range c.before.ListJobs() {
		switch {
		case !c.isRemovedJob(j):
		case j.IsLog && change.Unit == accounting.Lines: // the rates of single files are not known
			removed += c.sumOutput(j.Component)
		case change.Unit == accounting.Samples:
			removed += j.Samples
		case change.Unit == accounting.Targets && !j.IsLog:
			removed += float64(j.Up + j.Down + j.Unknown)
		}
	}

	fall := change.Before - change.After
	return fall > 0 && (c.isRemoved(change.Component) || fall <= removalFactor*removed)
}

// sumOutput returns the rate of a component in the baseline.
func (c *comparison) sumOutput(id string) (rate float64) {
	for _, f := range listFlows(c.before) {
		if f.Component == id {
			rate += f.Out.Settled
		}
	}
	return rate
}

// stopCodes are those of the problems that the nodes report when an input disappears.
var stopCodes = []condition.Code{condition.Code(accounting.IsSilent), condition.Code(accounting.DropsAll), condition.VolumeCollapsed}

// isIntendedStop reports whether p only says that removed jobs or components have no more data.
func (c *comparison) isIntendedStop(p fleet.Problem) bool {
	hadRemovedJob := func(j fleet.Job) bool { return j.Component == p.Component && c.isRemovedJob(j) }
	isAffected := c.isRemoved(p.Component) || slices.ContainsFunc(c.before.ListJobs(), hadRemovedJob)
	return isAffected && slices.Contains(stopCodes, p.Code)
}
