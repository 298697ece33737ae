package targets

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// NameJob returns the job under which a target is listed: that of its series.
func NameJob(t *status.Target) string { return cmp.Or(t.Labels.Get(model.JobLabel), t.Job) }

// jobCounts holds the number of targets by job and health. It is nil unless a query asks for it.
type jobCounts map[string]fleet.Counts

func newJobCounts(q fleet.TargetQuery) jobCounts {
	if !q.ByJob {
		return nil
	}
	return jobCounts{}
}

func (j jobCounts) addTarget(t *status.Target) {
	if j == nil {
		return
	}

	job := NameJob(t)
	c := j[job]
	c.Add(t.Health, 1)
	j[job] = c
}

func (j jobCounts) addAll(other jobCounts) {
	if j == nil {
		return
	}

	for job, c := range other {
		sum := j[job]
		j[job] = fleet.Counts{Up: sum.Up + c.Up, Down: sum.Down + c.Down, Unknown: sum.Unknown + c.Unknown}
	}
}

// reportSeries is the number of series that describe a scrape, such as up.
const reportSeries = 5

// A jobTable has the sums for each Job without counts.
type jobTable map[fleet.Job]fleet.Job

func (t jobTable) add(key fleet.Job, health string) {
	sum := cmp.Or(t[key], key)
	sum.Add(health, 1)
	t[key] = sum
}

func (t jobTable) addTarget(key fleet.Job, target *status.Target) {
	t.add(key, target.Health)

	sum := t[key]
	sum.Samples += float64(target.Samples+reportSeries) / max(target.Interval, time.Millisecond).Seconds()
	if target.Health == status.Up && target.Samples > 0 && target.Kept == 0 {
		sum.Emptied++
	}
	t[key] = sum
}

// CountJobs returns fleet.Node.Jobs, given the log sources of this node.
func (l *Local) CountJobs(sources []status.Source) []fleet.Job {
	table := l.countOwned()
	for _, s := range sources {
		key := fleet.Job{Name: s.Labels.Get(model.JobLabel), Component: s.Component, IsLog: true}
		key.IsOfPod = s.Labels.Has("pod") || strings.Contains(s.Name, "/pods/") || strings.Contains(s.Name, "/containers/")
		switch {
		case !s.IsFile:
		case s.Open:
			table.add(key, status.Up)
		case s.IsMissing || s.Err != "":
			table.add(key, status.Down)
		default:
			table.add(key, status.Unknown)
		}
	}

	return fleet.NonNil(slices.SortedFunc(maps.Values(table), func(a, b fleet.Job) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.App, b.App), cmp.Compare(a.Component, b.Component))
	}))
}

// ListOwned returns the targets that this node owns. The caller must not change them.
func (l *Local) ListOwned() []*status.Target {
	view := l.cfg.View.Load()
	now := l.cfg.Now()
	isOther := func(t *status.Target) bool { return !isOwnedBy(t, view, l.cfg.Self, now) }

	// The summary is cheaper, but lacks the targets that this node has not scraped yet.
	summary := l.loadSummary()
	owned := slices.DeleteFunc(slices.Collect(summary.allTargets), isOther)
	if len(owned) < summary.load.Owned {
		owned = slices.DeleteFunc(slices.Collect(l.loadInventory().allTargets), isOther)
	}
	return owned
}

// countOwned counts the targets that this node owns.
func (l *Local) countOwned() jobTable {
	owned := l.ListOwned()
	apps := map[rowKey]string{}
	for _, t := range owned {
		apps[rowKey{component: t.Component, key: t.Key}] = ""
	}
	l.nameTargets(apps, nameApp)

	table := jobTable{}
	for _, t := range owned {
		key := fleet.Job{Name: NameJob(t), App: apps[rowKey{component: t.Component, key: t.Key}], Component: t.Component}
		table.addTarget(key, t)
	}
	return table
}
