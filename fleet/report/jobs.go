package report

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// NameJob returns the job under which a target is listed: that of its series.
func NameJob(t *status.Target) string { return cmp.Or(t.Labels.Get(model.JobLabel), t.Job) }

// jobCounts holds the number of targets by job and health. It is nil unless a query asks for it.
type jobCounts map[string]Counts

func newJobCounts(q Query) jobCounts {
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
	c.add(t.Health, 1)
	j[job] = c
}

func (j jobCounts) addAll(other jobCounts) {
	if j == nil {
		return
	}

	for job, c := range other {
		sum := j[job]
		j[job] = Counts{Up: sum.Up + c.Up, Down: sum.Down + c.Down, Unknown: sum.Unknown + c.Unknown}
	}
}

// A Job counts the targets that a node owns, or the files that it reads, with one job label in one component.
// A file is up if it is open, and a pattern without files is down.
type Job struct {
	Counts

	Name      string  `json:"name"`
	App       string  `json:"app,omitempty"` // NAMESPACE/NAME of the targets' application in Kubernetes
	Component string  `json:"component"`
	IsLog     bool    `json:"log,omitempty"`
	IsOfPod   bool    `json:"ofPod,omitempty"` // the files are those of pods or containers, and end with them
	Samples   float64 `json:"samplesPerSecond,omitempty"`
	Emptied   int     `json:"emptied,omitempty"` // targets that are up, and whose samples are all dropped by rules
}

// ListJobs returns the jobs of each node. It returns nil unless all nodes report them, which
// they do not in a baseline from before 0.6.0.
func (f *Fleet) ListJobs() []Job { return listJobs(f.Nodes) }

func listJobs(nodes []Node) []Job {
	list := []Job{}
	for i := range nodes {
		if nodes[i].Jobs == nil {
			return nil
		}
		list = append(list, nodes[i].Jobs...)
	}
	return list
}

// reportSeries is the number of series that describe a scrape, such as up.
const reportSeries = 5

// A jobTable has the sums for each Job without counts.
type jobTable map[Job]Job

func (t jobTable) add(key Job, health string) {
	sum := cmp.Or(t[key], key)
	sum.add(health, 1)
	t[key] = sum
}

func (t jobTable) addTarget(key Job, target *status.Target) {
	t.add(key, target.Health)

	sum := t[key]
	sum.Samples += float64(target.Samples+reportSeries) / max(target.Interval, time.Millisecond).Seconds()
	if target.Health == status.Up && target.Samples > 0 && target.Kept == 0 {
		sum.Emptied++
	}
	t[key] = sum
}

// countJobs returns Node.Jobs.
func (r *Reporter) countJobs() []Job {
	table := r.local.countOwned()
	for _, s := range r.logs.listSources() {
		key := Job{Name: s.Labels.Get(model.JobLabel), Component: s.Component, IsLog: true}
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

	return nonNil(slices.SortedFunc(maps.Values(table), func(a, b Job) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.App, b.App), cmp.Compare(a.Component, b.Component))
	}))
}

// countOwned counts the targets that this node owns.
func (l *localTargets) countOwned() jobTable {
	view := l.cfg.View.Load()
	now := l.cfg.Now()
	isOther := func(t *status.Target) bool { return !isOwnedBy(t, view, l.cfg.Self, now) }

	// The summary is cheaper, but lacks the targets that this node has not scraped yet.
	summary := l.loadSummary()
	owned := slices.DeleteFunc(slices.Collect(summary.allTargets), isOther)
	if len(owned) < summary.load.Owned {
		owned = slices.DeleteFunc(slices.Collect(l.loadInventory().allTargets), isOther)
	}

	apps := map[rowKey]string{}
	for _, t := range owned {
		apps[rowKey{component: t.Component, key: t.Key}] = ""
	}
	l.nameTargets(apps, nameApp)

	table := jobTable{}
	for _, t := range owned {
		key := Job{Name: NameJob(t), App: apps[rowKey{component: t.Component, key: t.Key}], Component: t.Component}
		table.addTarget(key, t)
	}
	return table
}
