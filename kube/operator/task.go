package operator

import (
	"fmt"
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

	"github.com/divvy-collector/divvy/base/keyindex"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/targetlist"
)

// A task is the mutable state from which a Job is built. It stores targets by source and group, so
// that only changed groups are relabelled.
type task struct {
	object     objectKey
	scrape     *config.ScrapeConfig
	rules      *relabeller
	sources    []*targetSource
	filters    []func(group string) bool        // by source; see sources.targetSource.NewFilter
	found      []targetlist.Table[hashedTarget] // by source, in their order
	targetErrs map[string]error                 // by group: targets that cannot be scraped
	stale      []Target                         // the previous task's targets, used until all sources have synced
	variant    uint64                           // see hashVariant

	last     *Job     // the last published job, or nil
	replaced []Target // of the job before last, until the next list is published
	spare    []Target // memory for the next job
}

// A hashedTarget is a target with its identity hash, for deduplication.
type hashedTarget struct {
	Target
	hash uint64
}

// newTask returns the task of a scrape configuration, with the targets that its
// sources have found already.
func newTask(object objectKey, c *config.ScrapeConfig, from []*targetSource, r restriction) *task {
	t := &task{
		object:     object,
		scrape:     c,
		rules:      newRelabeller(c),
		sources:    from,
		found:      make([]targetlist.Table[hashedTarget], len(from)),
		targetErrs: map[string]error{},
		variant:    hashVariant(c),
	}
	t.rules.restriction = r

	for i, s := range from {
		t.filters = append(t.filters, s.NewFilter(c.ServiceDiscoveryConfigs))
		for name, g := range s.All() {
			t.updateGroup(i, name, g)
		}
	}
	return t
}

// updateGroup relabels one group of one source. g is nil if the group was removed.
func (t *task) updateGroup(source int, name string, g *targetGroup) {
	if !t.filters[source](name) {
		return
	}

	delete(t.targetErrs, name)
	var targets []Target
	if g != nil {
		var err error
		targets, err = t.rules.relabelGroup(g)
		if err != nil {
			t.targetErrs[name] = err
		}
	}

	t.found[source].Set(name, t.appendHashed(nil, targets))
}

// isSynced reports whether all sources have completed their initial sync.
func (t *task) isSynced() bool {
	for _, s := range t.sources {
		if !s.Seen() {
			return false
		}
	}
	return true
}

// firstTargetError returns the error of the first group, by name, that has an invalid target, or
// nil.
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

// appendHashed appends targets with their identity hashes, which ignore the location, the scrape
// interval, the timeout and the histogram settings.
func (t *task) appendHashed(out []hashedTarget, list []Target) []hashedTarget {
	var buf []byte
	for _, target := range list {
		var h uint64
		h, buf = target.Labels.HashWithoutLabels(buf,
			classicLabel, nhcbLabel, owner.HostLabel, owner.PodHostLabel, owner.ZoneLabel,
			model.ScrapeIntervalLabel, nativeLabel, model.ScrapeTimeoutLabel)
		out = append(out, hashedTarget{target, h ^ t.variant})
	}
	return out
}

// updateJob returns the job with these targets. It reuses the last job if that is unchanged.
func (t *task) updateJob(targets []Target) *Job {
	if t.last != nil && t.last.Scrape == t.scrape && slices.EqualFunc(t.last.Targets, targets, sameTarget) {
		t.recycleTargets(targets)
		return t.last
	}

	t.spare = nil
	if t.last != nil {
		t.replaced = t.last.Targets
	}

	t.last = &Job{
		Name:      t.scrape.JobName,
		Namespace: t.object.namespace,
		Object:    t.object.name,
		Scrape:    t.scrape,
		Targets:   targets,
	}
	return t.last
}

// recycleTargets keeps the memory of a list that has no readers.
func (t *task) recycleTargets(unused []Target) {
	clear(unused)
	t.spare = unused
}

// adoptJob makes t continue from a previously published job of the same name. It reuses the job's
// scrape configuration if that is equal.
func (t *task) adoptJob(j *Job) {
	if j == nil {
		return
	}
	if reflect.DeepEqual(j.Scrape, t.scrape) {
		t.scrape = j.Scrape
	}
	t.last = j
}

// sameTarget reports whether two targets have equal final labels and equal Own labels, which other
// software uses for sharding.
func sameTarget(a, b Target) bool {
	return labels.Equal(a.Labels, b.Labels) && labels.Equal(a.Own, b.Own)
}

// hashVariant returns a hash of the settings with which targets that have equal labels yield different series.
func hashVariant(c *config.ScrapeConfig) uint64 {
	text := []byte(encodeExtraParams(c.Params))
	for _, r := range c.MetricRelabelConfigs {
		text = fmt.Appendf(text, "\n%s %q %q %q %d %q %q",
			r.Action, r.SourceLabels, r.Separator, r.Regex, r.Modulus, r.TargetLabel, r.Replacement)
	}
	return xxhash.Sum64(text)
}

// encodeExtraParams encodes all but the first value of each parameter, because labels hold only the
// first.
func encodeExtraParams(params url.Values) string {
	rest := url.Values{}
	for name, values := range params {
		if len(values) > 1 {
			rest[name] = values[1:]
		}
	}
	return rest.Encode()
}

// hasSameDiscovery reports whether t and c have equal discovery configurations.
func (t *task) hasSameDiscovery(c *config.ScrapeConfig) bool {
	return reflect.DeepEqual(t.scrape.ServiceDiscoveryConfigs, c.ServiceDiscoveryConfigs)
}

// buildJobs returns the jobs of tasks sorted by name, the number of targets, and the number of
// duplicates that were omitted. It overwrites seen.
func buildJobs(tasks map[string]*task, seen *keyindex.Index[uint64]) (jobs []*Job, targets, duplicates int) {
	names := slices.Collect(maps.Keys(tasks))
	sort.Strings(names)

	lists := make([]iter.Seq[hashedTarget], len(names))
	lengths := make([]int, len(names))
	total := 0
	for i, name := range names {
		lists[i], lengths[i] = tasks[name].listTargets()
		total += lengths[i]
	}

	seen.Reset(total)
	for i, name := range names {
		t := tasks[name]
		unique := keyindex.ResetBuffer(t.spare, lengths[i])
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
