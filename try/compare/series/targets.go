package series

import (
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/try/compare"
)

// silentTargets were scraped, but have no recorded series. They are compared too, because a rule may have
// dropped their series by mistake. The values are the probable labels of those series, by job and instance.
type silentTargets map[string]map[string]labels.Labels

func (r *Recorder) findSilentTargets(targets []compare.Target) silentTargets {
	if len(r.selector) > 0 {
		return nil
	}

	scraped := findLongestIntervals(targets)
	isRecorded := map[[2]string]bool{} // by job and instance
	isSampled := map[string]bool{}     // by job; sampling, not a rule, may have removed a target's series
	isRenamed := map[string]bool{}     // by instance; its series have a job that no target has
	for key, job := range r.jobs {
		isSampled[key.name] = isSampled[key.name] || len(job.cuts) > 0
		for _, s := range job.series {
			isRecorded[[2]string{key.name, s.instance()}] = true
			if _, ok := scraped[key.name]; !ok {
				isRenamed[s.instance()] = true
			}
		}
	}

	silent := silentTargets{}
	common := r.findCommonLabels()
	for _, t := range targets {
		job, instance := t.Labels.Get(jobLabel), t.Labels.Get(instanceLabel)
		if isSampled[job] || isRenamed[instance] || isRecorded[[2]string{job, instance}] {
			continue
		}

		b := labels.NewBuilder(common)
		t.Labels.Range(func(l labels.Label) { b.Set(l.Name, l.Value) })
		if silent[job] == nil {
			silent[job] = map[string]labels.Labels{}
		}
		silent[job][instance] = b.Labels()
	}
	return silent
}

// findCommonLabels returns the labels of all series of the trial, such as the name of the cluster.
func (r *Recorder) findCommonLabels() (common labels.Labels) {
	isFirst := true
	for _, job := range r.jobs {
		if isFirst {
			common = job.common
			isFirst = false
		}
		common = intersect(common, job.common)
	}
	return common
}

// hasSeries reports whether s belongs to one of the targets. Another cluster may use the same job and instance.
func (t silentTargets) hasSeries(s *summary) bool {
	expected, ok := t[s.labels.Get(jobLabel)][s.instance()]
	return ok && !contradicts(expected, s.labels)
}

func findLongestIntervals(targets []compare.Target) map[string]time.Duration {
	byJob := map[string]time.Duration{}
	for _, t := range targets {
		job := t.Labels.Get(jobLabel)
		byJob[job] = max(byJob[job], t.Interval)
	}
	return byJob
}
