package plan

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/queries"
)

// addJobIntervals sets c.JobIntervals from the targets of a prometheus.scrape.
func (c *Component) addJobIntervals() {
	c.JobIntervals = map[string][]time.Duration{}
	for _, t := range c.Targets {
		own, _ := model.ParseDuration(c.targetSettings[identifyTarget(t)].Get(model.ScrapeIntervalLabel))
		job := t.Get(model.JobLabel)
		c.JobIntervals[job] = mergeIntervals(c.JobIntervals[job], cmp.Or(time.Duration(own), c.scrapeInterval))
	}
}

// AddSchedules sets TimedTargets, and the OtherIntervals of the components, from the schedules of all nodes.
func (m *Model) AddSchedules(schedules []volume.Schedule) {
	g := m.buildGraph()
	for _, s := range schedules {
		if s.TimedInstance != "" {
			m.TimedTargets = append(m.TimedTargets, [2]string{s.Job, s.TimedInstance})
		}

		c := g[s.Component]
		if c == nil || findFamily(c) != "prometheus" || slices.Contains(c.JobIntervals[s.Job], s.Interval) {
			continue
		}

		if c.OtherIntervals == nil {
			c.OtherIntervals = map[string][]time.Duration{}
		}
		c.OtherIntervals[s.Job] = mergeIntervals(c.OtherIntervals[s.Job], s.Interval)
	}
}

// inheritIntervals gives the new components the intervals that only the running fleet knows.
func (g graph) inheritIntervals() {
	for _, c := range g {
		if c.predecessor == nil {
			continue
		}
		c.OtherIntervals = maps.Clone(c.predecessor.OtherIntervals)

		// A target may have set the old interval itself, so it stays too.
		if slices.ContainsFunc(c.edits, func(e edit) bool { return e.isIn("scrape_interval") }) {
			for job, old := range c.OtherIntervals {
				c.OtherIntervals[job] = mergeIntervals(old, c.scrapeInterval)
			}
		}
	}
}

func mergeIntervals(intervals []time.Duration, more ...time.Duration) []time.Duration {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(intervals, more))))
}

// ListScrapeIntervals returns the distinct scrape intervals of some jobs, in ascending order. It
// returns nil if none is known. Otherwise 0 stands for the jobs without targets, such as pushed ones.
func (m Model) ListScrapeIntervals(jobs []string) []time.Duration {
	return m.buildGraph().listScrapeIntervals(jobs)
}

func (g graph) listScrapeIntervals(jobs []string) (intervals []time.Duration) {
	hasUnknown := false
	for _, job := range jobs {
		var ofJob []time.Duration
		for _, c := range g {
			ofJob = slices.Concat(ofJob, c.JobIntervals[job], c.OtherIntervals[job])
		}

		hasUnknown = hasUnknown || len(ofJob) == 0
		intervals = mergeIntervals(intervals, ofJob...)
	}

	if hasUnknown && len(intervals) > 0 {
		return mergeIntervals(intervals, 0)
	}
	return intervals
}

// An inputIndex has the known series of a fleet, to find the inputs of aggregation rules.
type inputIndex struct {
	router    router
	isSampled bool
	timed     [][2]string // see Model.TimedTargets
	byName    map[string][]telemetry.Labels
}

func (x inputIndex) add(series telemetry.Labels) {
	name := series.Get(model.MetricNameLabel)
	x.byName[name] = append(x.byName[name], series)
}

// describeInputs returns a rule of the given component with the facts about its inputs, and reports
// whether their scrape intervals change.
func (x inputIndex) describeInputs(id string, a placedAggregation) (_ queries.Aggregation, isRescheduled bool) {
	described := queries.Aggregation{
		Rule:       a.Rule,
		Interval:   a.interval,
		Delay:      a.delay,
		MatchesAll: map[string]bool{},
		IsBypassed: map[string]bool{},
	}

	// A sample has each metric of each job, but not all values of other labels. An aggregate lacks
	// the labels that its rule has removed.
	ofNames := selectNames(a.Match)
	decidable := slices.DeleteFunc(slices.Clone(a.Match), func(m *labels.Matcher) bool {
		return !volume.IsInShape(m.Name) && (x.isSampled || slices.Contains(a.Without, m.Name))
	})
	feeds := func(o seriesOrigin) bool { return x.router.after.reaches(o.after, id) }

	var jobs []string
	for name, list := range x.byName {
		if !ofNames.Matches(list[0]) {
			continue
		}

		described.MatchesAll[name] = len(decidable) == len(a.Match)
		for _, series := range list {
			if decidable.Matches(series) && slices.Contains(x.timed, identifyTarget(series)) {
				described.HasTimedInputs = true
			}

			job := series.Get(model.JobLabel)
			switch {
			case !decidable.Matches(series):
				described.MatchesAll[name] = false
			case !slices.ContainsFunc(x.router.listOrigins(series), feeds):
				described.IsBypassed[name] = true
			case !slices.Contains(jobs, job):
				jobs = append(jobs, job)
			}
		}
	}

	described.ScrapeIntervals = x.router.after.listScrapeIntervals(jobs)
	former := x.router.before.listScrapeIntervals(jobs)
	return described, former != nil && !slices.Equal(former, described.ScrapeIntervals)
}
