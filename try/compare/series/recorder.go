// Package series compares the series of a trial with those that a receiver has for the same period.
//
// Invariants: sampling selects the same series on both sides, and only complete responses are compared.
package series

import (
	"maps"
	"slices"
	"sync"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/try/compare"
)

const (
	maxRecordedBytes = 12 << 20 // about 40,000 series
	maxJobs          = 2000     // each costs at least two queries
)

// A Recorder summarizes the samples of a trial. It is safe for concurrent use.
type Recorder struct {
	selector selector.Selector

	mu          sync.Mutex
	jobs        map[jobKey]*recordedJob
	freeBytes   int
	hasMoreJobs bool // than maxJobs
	isClosed    bool
}

type jobKey struct{ tenant, name string }

type recordedJob struct {
	series map[uint64]*summary
	bytes  int
	cuts   []cut         // only the series below all cuts are recorded, and healthNames
	common labels.Labels // of all series, selected or not; they include the external labels
}

// NewRecorder returns a Recorder for the series that match s.
func NewRecorder(s selector.Selector) *Recorder {
	return &Recorder{selector: s, jobs: map[jobKey]*recordedJob{}, freeBytes: maxRecordedBytes}
}

// Add records a sample. It has no effect after Compare has been called.
func (r *Recorder) Add(sample compare.Sample) {
	if value.IsStaleNaN(sample.Value) {
		return
	}
	set := removeRunName(sample.Labels)
	hash := set.Hash()

	r.mu.Lock()
	defer r.mu.Unlock()

	job := r.admitJob(sample.Tenant, set)
	if job == nil {
		return
	}
	if s := job.series[hash]; s != nil {
		s.add(sample.Time, sample.Value, sample.IsHistogram)
		return
	}

	job.common = intersect(job.common, set)
	isCut := slices.ContainsFunc(job.cuts, func(c cut) bool { return !c.isBelow(set) })
	isKept := !isCut || slices.Contains(healthNames, set.Get(nameLabel))
	if !isKept || !r.selector.Matches(set) {
		return
	}

	s := &summary{labels: set.Copy()}
	s.add(sample.Time, sample.Value, sample.IsHistogram)
	job.series[hash] = s
	if isHealth(s) {
		return
	}

	job.bytes += s.size()
	r.freeBytes -= s.size()
	if r.freeBytes < 0 {
		r.shrinkLargestJob()
	}
}

// admitJob returns the job of a series, or nil if it is not recorded.
func (r *Recorder) admitJob(tenant string, set labels.Labels) *recordedJob {
	if r.isClosed {
		return nil
	}
	if job := r.jobs[jobKey{tenant, set.Get(jobLabel)}]; job != nil {
		return job
	}

	// Half of the room is reserved for the jobs that the selector matches.
	if len(r.jobs) >= maxJobs/2 && !r.selector.Matches(set) {
		return nil
	}
	if len(r.jobs) >= maxJobs {
		r.hasMoreJobs = true
		return nil
	}

	set = set.Copy()
	job := &recordedJob{series: map[uint64]*summary{}, common: removeLabels(set, nameLabel, instanceLabel)}
	r.jobs[jobKey{tenant, set.Get(jobLabel)}] = job
	return job
}

func (r *Recorder) shrinkLargestJob() {
	job := &recordedJob{}
	for _, j := range r.jobs {
		if j.bytes > job.bytes && len(j.series) > 1 {
			job = j
		}
	}

	c, ok := findCut(slices.DeleteFunc(slices.Collect(maps.Values(job.series)), isHealth))
	if !ok {
		return
	}
	job.cuts = slices.DeleteFunc(job.cuts, func(old cut) bool { return old.label == c.label })
	job.cuts = append(job.cuts, c)

	kept := map[uint64]*summary{} // deleting would not shrink the old map
	for hash, s := range job.series {
		if c.isBelow(s.labels) || isHealth(s) {
			kept[hash] = s
			continue
		}
		job.bytes -= s.size()
		r.freeBytes += s.size()
	}
	job.series = kept
}
