package report

import (
	"cmp"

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

// lacksJobs reports whether the part comes from an older version, which ignores Query.ByJob.
func (p *pagePart) lacksJobs(q Query) bool {
	return q.ByJob && len(p.Jobs) == 0 && p.Counts != Counts{}
}
