package operator

import (
	"iter"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"sort"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/config"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/keyindex"
	"github.com/divvy-collector/divvy/internal/targetlist"
	"github.com/divvy-collector/divvy/kube/operator/sources"
)

// A task is a job in the making: what is known of its targets, source by source
// and group by group, so that a group that changes is all that is looked at.
type task struct {
	object      objectKey
	scrape      *config.ScrapeConfig
	rules       *relabeller
	sources     []*sources.Source
	filters     []func(group string) bool        // by source; see sources.Source.NewFilter
	found       []targetlist.Table[hashedTarget] // by source, in their order
	targetErrs  map[string]error                 // by group: targets that cannot be scraped
	stale       []Target                         // of the task before, until all sources were seen
	extraParams string                           // parameters beyond the first value of each

	last     *Job     // as it was published; nil: it was not
	replaced []Target // of the job before last, until the next list is published
	spare    []Target // memory for the next job
}

// A hashedTarget is a target with the hash of what makes it another than others.
type hashedTarget struct {
	Target
	hash uint64
}

// newTask returns the task of a scrape configuration, with the targets that its
// sources have found already.
func newTask(object objectKey, c *config.ScrapeConfig, from []*sources.Source) *task {
	t := &task{
		object: object, scrape: c, rules: newRelabeller(c), sources: from,
		found: make([]targetlist.Table[hashedTarget], len(from)), targetErrs: map[string]error{}, extraParams: encodeExtraParams(c.Params),
	}
	for i, s := range from {
		t.filters = append(t.filters, s.NewFilter(c.ServiceDiscoveryConfigs))
		for name, g := range s.All() {
			t.updateGroup(i, name, g)
		}
	}
	return t
}

// updateGroup evaluates one group of one source; nil: it is gone.
func (t *task) updateGroup(source int, name string, g *sources.Group) {
	if !t.filters[source](name) {
		return
	}
	delete(t.targetErrs, name)
	var targets []Target
	if g != nil {
		var err error
		if targets, err = t.rules.relabelGroup(g); err != nil {
			t.targetErrs[name] = err
		}
	}
	t.found[source].Set(name, t.appendHashed(nil, targets))
}

// isSynced reports whether all sources have looked at everything.
func (t *task) isSynced() bool {
	for _, s := range t.sources {
		if !s.Seen() {
			return false
		}
	}
	return true
}

// firstTargetError returns what is wrong with the targets of the first group that
// has such; nil: nothing is.
func (t *task) firstTargetError() error {
	for _, name := range slices.Sorted(maps.Keys(t.targetErrs)) {
		return t.targetErrs[name]
	}
	return nil
}

// listTargets returns all targets in the order of sources and groups, and their number.
func (t *task) listTargets() (all iter.Seq[hashedTarget], n int) {
	if t.stale != nil && !t.isSynced() {
		return slices.Values(t.appendHashed(nil, t.stale)), len(t.stale)
	}
	t.stale = nil
	for i := range t.found {
		n += t.found[i].Len()
	}
	return func(yield func(hashedTarget) bool) {
		for i := range t.found {
			for target := range t.found[i].All {
				if !yield(target) {
					return
				}
			}
		}
	}, n
}

// appendHashed appends targets with their hashes. Its location, and how often and how long it is
// scraped, do not make a target another one.
func (t *task) appendHashed(out []hashedTarget, list []Target) []hashedTarget {
	var buf []byte
	for _, target := range list {
		var h uint64
		h, buf = target.Labels.HashWithoutLabels(buf, classicLabel, nhcbLabel, owner.HostLabel, owner.PodHostLabel, owner.ZoneLabel,
			model.ScrapeIntervalLabel, nativeLabel, model.ScrapeTimeoutLabel)
		if t.extraParams != "" {
			h ^= xxhash.Sum64String(t.extraParams)
		}
		out = append(out, hashedTarget{target, h})
	}
	return out
}

// updateJob returns the job with these targets, which is the last one if nothing has changed.
func (t *task) updateJob(targets []Target) *Job {
	if t.last != nil && t.last.Scrape == t.scrape && slices.EqualFunc(t.last.Targets, targets, sameTarget) {
		t.recycleTargets(targets)
		return t.last
	}
	if t.spare = nil; t.last != nil {
		t.replaced = t.last.Targets
	}
	t.last = &Job{Name: t.scrape.JobName, Namespace: t.object.namespace, Object: t.object.name, Scrape: t.scrape, Targets: targets}
	return t.last
}

// recycleTargets keeps the memory of a list that has no readers.
func (t *task) recycleTargets(unused []Target) {
	clear(unused)
	t.spare = unused
}

// adoptJob makes t go on from a job of the same name that was published before,
// with its scrape configuration if that is the same.
func (t *task) adoptJob(j *Job) {
	if j == nil {
		return
	}
	if reflect.DeepEqual(j.Scrape, t.scrape) {
		t.scrape = j.Scrape
	}
	t.last = j
}

// sameTarget reports whether two targets are equal in what is final, and in
// what other software shares them out by.
func sameTarget(a, b Target) bool {
	return labels.Equal(a.Labels, b.Labels) && labels.Equal(a.Own, b.Own)
}

// encodeExtraParams returns the values of parameters that labels do not have.
func encodeExtraParams(params url.Values) string {
	rest := url.Values{}
	for name, values := range params {
		if len(values) > 1 {
			rest[name] = values[1:]
		}
	}
	return rest.Encode()
}

// hasSameDiscovery reports whether the sources of t are what c asks for.
func (t *task) hasSameDiscovery(c *config.ScrapeConfig) bool {
	return reflect.DeepEqual(t.scrape.ServiceDiscoveryConfigs, c.ServiceDiscoveryConfigs)
}

// buildJobs returns the jobs of tasks in the order of their names, and how many
// targets were left out because an earlier one is equal. It overwrites seen.
func buildJobs(tasks map[string]*task, seen *keyindex.Index[uint64]) (jobs []*Job, targets, duplicates int) {
	names := slices.Collect(maps.Keys(tasks))
	sort.Strings(names)
	lists, lengths, total := make([]iter.Seq[hashedTarget], len(names)), make([]int, len(names)), 0
	for i, name := range names {
		lists[i], lengths[i] = tasks[name].listTargets()
		total += lengths[i]
	}
	seen.Reset(total)
	for i, name := range names {
		t := tasks[name]
		unique := targetlist.ResetBuffer(t.spare, lengths[i])
		for target := range lists[i] {
			if !seen.Add(target.hash) {
				duplicates++
				continue
			}
			unique = append(unique, target.Target)
		}
		targets += len(unique)
		jobs = append(jobs, t.updateJob(unique))
	}
	return jobs, targets, duplicates
}
