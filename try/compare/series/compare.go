package series

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/try/compare"
)

const (
	maxFailedJobs    = 3   // of a tenant; a receiver in trouble gets no further queries
	minScrapes       = 3   // proving an absence needs two scrapes, and discovery can delay the first by an interval
	maxListed        = 500 // instances in a query; with more, the response is filtered
	maxRenameQueries = 16  // they only improve the description of a difference
	maxUnseenQueries = 32  // for a job that the trial lacks, of which a part is proof enough
)

// Compare ends the recording, and compares it with the receiver's series. It may be called once.
func (r *Recorder) Compare(ctx context.Context, o compare.Options) compare.Section {
	r.mu.Lock()
	r.isClosed = true
	r.mu.Unlock()

	tenants := map[string]map[string]*recordedJob{}
	for _, tenant := range o.Tenants {
		tenants[tenant] = map[string]*recordedJob{}
	}
	for key, job := range r.jobs {
		if tenants[key.tenant] == nil {
			tenants[key.tenant] = map[string]*recordedJob{}
		}
		tenants[key.tenant][key.name] = job
	}

	section := compare.Section{Signal: "metrics", Unit: "series", Jobs: []compare.Job{}, OtherJobs: []string{}}
	switch {
	case r.hasMoreJobs:
		section.Error = fmt.Sprintf("the trial has more than %d jobs; choose some with a selector", maxJobs)
		return section
	case len(r.jobs) == 0 && len(o.Targets) == 0:
		section.Error = "the trial has no targets; see the components that are left out"
	case len(r.jobs) == 0:
		section.Error = "the trial has produced no samples; check the targets, or run it for longer"
	}

	o.Selector = r.selector
	intervals := findLongestIntervals(o.Targets)
	silent := r.findSilentTargets(o.Targets)
	for _, tenant := range slices.Sorted(maps.Keys(tenants)) {
		c := tenantComparison{Options: o, tenant: tenant, jobs: tenants[tenant], section: &section}
		c.intervals = intervals
		c.silent = silent
		c.api = v1.NewAPI(tenantClient{o, tenant})
		c.trial = period{o.Start.UnixMilli(), o.End.UnixMilli()}
		c.run(ctx)
	}

	slices.Sort(section.OtherJobs)
	section.OtherJobs = slices.Compact(section.OtherJobs)
	return section
}

// A tenantComparison adds the jobs of one tenant to a section.
type tenantComparison struct {
	compare.Options
	api       v1.API
	trial     period
	tenant    string
	jobs      map[string]*recordedJob
	intervals map[string]time.Duration // by job
	silent    silentTargets
	rules     map[string]bool // the names of recording rules
	section   *compare.Section
}

func (c *tenantComparison) run(ctx context.Context) {
	names := c.selectJobs(ctx)
	c.rules = listRecordingRules(ctx, c.api)

	failures := 0
	for i, name := range names {
		if c.Progress != nil && name != "" {
			c.Progress(fmt.Sprintf("Comparing the series of job %q (%d of %d)", name, i+1, len(names)))
		}
		if err := c.compareJob(ctx, name); err != nil {
			c.fail(fmt.Errorf("cannot compare job %q: %w", name, err))
			failures++
		}
		if failures == maxFailedJobs {
			return
		}
	}

	all, err := c.listValues(ctx, jobLabel, nil)
	if err != nil {
		c.note("The receiver's other jobs cannot be listed: %v.", err)
	}
	others := slices.DeleteFunc(all, func(name string) bool { return slices.Contains(names, name) })
	c.section.OtherJobs = append(c.section.OtherJobs, others...)
}

func (c *tenantComparison) selectJobs(ctx context.Context) (names []string) {
	if len(c.Selector) > 0 {
		selected, err := c.listValues(ctx, jobLabel, requireName(c.Selector))
		if err == nil && len(selected) > maxJobs {
			err = errLimit
		}
		if err != nil {
			c.fail(fmt.Errorf("cannot list the jobs of the selector: %w", err))
		} else {
			names = append(selected, "") // series without a job
		}
	}

	for name, job := range c.jobs {
		if len(job.series) > 0 {
			names = append(names, name)
		}
	}
	names = slices.AppendSeq(names, maps.Keys(c.silent))

	slices.Sort(names)
	return slices.Compact(names)
}

func (c *tenantComparison) compareJob(ctx context.Context, name string) error {
	job := cmp.Or(c.jobs[name], &recordedJob{})
	ours, theirs, err := c.fetchJob(ctx, name, job)
	if err != nil {
		return err
	}

	fetched := len(theirs)
	theirs = removeRuleOutputs(ours, theirs, c.rules)
	if n := fetched - len(theirs); n > 0 {
		c.note("Job %q: %d series are outputs of rules, and are not compared. They end if the present collector evaluates the rules.", name, n)
	}
	if len(ours)+len(theirs) == 0 {
		return nil
	}

	ignored := slices.Concat(findIgnoredLabels(ours, theirs), c.Ignored)
	for _, label := range ignored {
		c.note("The label %s is ignored, because receivers add or remove it.", label)
	}
	ours = normalize(ours, ignored)
	theirs = normalize(theirs, ignored)

	withoutTwins := removeTwins(ours, theirs)
	j := judge(ours, withoutTwins, removeLabels(job.common, ignored...), c.trial, c.Targets)
	result := j.finish(normalize(c.fetchRenamed(ctx, name, j), ignored))
	result.Name, result.Tenant = name, c.tenant
	c.section.Jobs = append(c.section.Jobs, result)

	if n := len(theirs) - len(withoutTwins) + len(j.foreign); n > 0 {
		c.note("Job %q: %d series of the same instances are not compared, because they have the labels of "+
			"other clusters or targets.", name, n)
	}
	if err := CheckDuration(name, c.intervals[name], c.End.Sub(c.Start)); err != nil {
		c.fail(err)
	}
	return nil
}

// CheckDuration returns an error if a trial has too few scrapes of a job.
func CheckDuration(job string, interval, duration time.Duration) error {
	if needed := minScrapes * interval; duration < needed {
		return fmt.Errorf("the trial is too short for job %q; use --duration=%s, or a selector without that job", job, needed)
	}
	return nil
}

// fetchJob returns the series of both sides for the same part of a job.
func (c *tenantComparison) fetchJob(ctx context.Context, name string, job *recordedJob) (ours, theirs []*summary, err error) {
	ours = slices.Collect(maps.Values(job.series))
	whole := narrow(c.Selector, matchJob(name))
	if len(c.Selector) == 0 {
		instances := collectValues(ours, instanceLabel)
		for instance := range c.silent[name] {
			instances[instance] = true
		}
		c.noteOtherInstances(ctx, name, requireName(whole), instances)
		whole = narrow(whole, matchInstances(instances)...)
	}
	scope := requireName(job.narrowToSample(whole))

	f := newFetcher(c.api, c.trial, ours)
	if len(ours) == 0 {
		f.queries = maxQueriesPerJob - maxUnseenQueries
	}
	err = f.fetch(ctx, scope, ours, 0)
	if err == nil && len(f.theirs) == 0 && f.history < maxHistory {
		// The present collector may have a longer interval than the trial lasted.
		f = &fetcher{api: c.api, window: f.window, history: maxHistory}
		err = f.fetch(ctx, scope, ours, 0)
	}

	isSampled := f.isSampled || len(job.cuts) > 0
	if err == nil && isSampled {
		err = f.fetchHealth(ctx, whole, ours)
	}
	if err != nil {
		return nil, nil, err
	}

	for _, t := range c.Targets {
		isOfTarget := func(s *summary) bool { return s.instance() == t.Labels.Get(instanceLabel) }
		if t.IsLeftOut && t.Labels.Get(jobLabel) == name {
			f.ours = slices.DeleteFunc(f.ours, isOfTarget)
			f.theirs = slices.DeleteFunc(f.theirs, isOfTarget)
		}
	}

	countTargets(c.section, f.ours, isSampled)
	if isSampled {
		c.note("Job %q is sampled to limit memory and queries: %d series of divvy are compared. "+
			"A selector can choose others.", name, len(f.ours))
	}
	if len(c.Selector) == 0 {
		instances := collectValues(f.ours, instanceLabel)
		f.theirs = slices.DeleteFunc(f.theirs, func(s *summary) bool { return !instances[s.instance()] && !c.silent.hasSeries(s) })
	}
	return f.ours, f.theirs, nil
}

// fetchRenamed returns series under whose job or instance the receiver may have the targets that it lacks.
func (c *tenantComparison) fetchRenamed(ctx context.Context, name string, j *judgement) (found []*summary) {
	if len(j.absentInstances) == 0 || len(j.absentInstances) > maxListed {
		return nil
	}

	job := c.jobs[name]
	seen := collectValues(slices.Collect(maps.Values(job.series)), instanceLabel)
	isCompared := func(s *summary) bool {
		if other := s.labels.Get(jobLabel); other != name {
			return c.jobs[other] != nil
		}
		return seen[s.instance()] || len(c.Selector) > 0
	}

	for _, matchers := range []selector.Selector{matchInstances(j.absentInstances), {matchJob(name)}} {
		f := &fetcher{api: c.api, window: c.trial}
		f.queries = maxQueriesPerJob - maxRenameQueries
		f.bytes = maxFetchedBytes * 3 / 4 // the job's own series are still in memory
		if err := f.fetch(ctx, requireName(narrow(job.narrowToSample(c.Selector), matchers...)), nil, 0); err != nil {
			c.note("Job %q: the search for its series under another job or instance has failed: %v.", name, err)
		}
		found = append(found, slices.DeleteFunc(f.theirs, isCompared)...)
	}
	return found
}

// narrowToSample adds the matchers of the job's sample to a scope.
func (job *recordedJob) narrowToSample(scope selector.Selector) selector.Selector {
	for _, cut := range job.cuts {
		below, _ := cut.buildMatchers()
		scope = narrow(scope, below)
	}
	return scope
}

func (c *tenantComparison) noteOtherInstances(ctx context.Context, job string, scope selector.Selector, seen map[string]bool) {
	all, err := c.listValues(ctx, instanceLabel, scope)
	if err != nil {
		c.note("The receiver's other instances cannot be listed: %v.", err)
		return
	}

	others := slices.DeleteFunc(all, func(instance string) bool { return seen[instance] || runName.MatchString(instance) })
	if len(others) > 0 {
		c.note("Job %q: the receiver has other instances, such as %q (%d in all). A selector includes them.",
			job, others[0], len(others))
	}
}

func (c *tenantComparison) listValues(ctx context.Context, label string, scope selector.Selector) (list []string, err error) {
	var matches []string
	if len(scope) > 0 {
		matches = []string{scope.String()}
	}

	values, warnings, _, err := c.api.LabelValues(ctx, label, matches, c.Start, c.End)
	for _, v := range values {
		list = append(list, string(v))
	}
	return list, checkWarnings(warnings, err)
}

func (c *tenantComparison) note(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if c.tenant != "" {
		text += fmt.Sprintf(" (Tenant %q)", c.tenant)
	}
	if !slices.Contains(c.section.Notes, text) {
		c.section.Notes = append(c.section.Notes, text)
	}
}

func (c *tenantComparison) fail(err error) {
	if errors.Is(err, errLimit) {
		err = fmt.Errorf("%w; a narrower selector may help", err)
	}
	if c.tenant != "" {
		err = fmt.Errorf("tenant %q: %w", c.tenant, err)
	}
	c.section.Error = cmp.Or(c.section.Error, err.Error())
}

// listRecordingRules returns no names if the receiver has no ruler, or denies access to it.
func listRecordingRules(ctx context.Context, api v1.API) map[string]bool {
	result, err := api.Rules(ctx, nil)
	if err != nil {
		return nil
	}

	names := map[string]bool{}
	for _, group := range result.Groups {
		for _, rule := range group.Rules {
			if recording, ok := rule.(v1.RecordingRule); ok {
				names[recording.Name] = true
			}
		}
	}
	return names
}

func matchJob(name string) *labels.Matcher {
	return labels.MustNewMatcher(labels.MatchEqual, jobLabel, name)
}

func matchInstances(instances map[string]bool) selector.Selector {
	if len(instances) > maxListed {
		return nil
	}

	var patterns []string
	for _, instance := range slices.Sorted(maps.Keys(instances)) {
		patterns = append(patterns, regexp.QuoteMeta(strings.ToValidUTF8(instance, "\uFFFD")))
	}
	if instances[aggregated] {
		patterns = append(patterns, aggregated+runSuffix)
	}
	return selector.Selector{labels.MustNewMatcher(labels.MatchRegexp, instanceLabel, strings.Join(patterns, "|"))}
}

// requireName makes a scope valid in PromQL, which rejects a selector that matches the empty label set.
func requireName(scope selector.Selector) selector.Selector {
	if scope.Matches(labels.EmptyLabels()) {
		return narrow(scope, labels.MustNewMatcher(labels.MatchNotEqual, nameLabel, ""))
	}
	return scope
}
