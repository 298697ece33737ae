package series

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/try/compare"
)

const (
	maxExamples = 3
	maxNamed    = 500 // differences of a job; the others are summed up by kind
)

// A judgement compares the series of one job. "Ours" are those of the trial, and "theirs" the receiver's.
type judgement struct {
	job        compare.Job
	collectors map[string]bool // the instances that are divvy itself
	down       map[string]bool // those that are down at the end of the trial
	embedded   map[string]bool // those that are its exporters

	additional, missing []*summary // unless they have a near match
	undecided           []*summary // of theirs
	ourUndecided        []*summary
	foreign             []*summary      // of other sources; they can only be near matches
	absentInstances     map[string]bool // that only the trial has
	oneSidedTargets     map[string]bool // the instances of which one side has "up", and the other no series
}

// judge compares the series with equal labels, and classifies the rest. common are the labels of all of ours.
func judge(ours, theirs []*summary, common labels.Labels, trial period, targets []compare.Target) *judgement {
	own, _ := partition(ours, func(s *summary) bool { return strings.HasPrefix(s.name(), "divvy_") })
	j := &judgement{
		collectors:      collectValues(own, instanceLabel),
		embedded:        listEmbedded(ours, targets),
		absentInstances: map[string]bool{},
		oneSidedTargets: map[string]bool{},
	}

	j.down = map[string]bool{}
	for _, t := range targets {
		if t.IsDown {
			j.down[t.Labels.Get(instanceLabel)] = true
		}
	}

	ourInstances, theirInstances := collectValues(ours, instanceLabel), collectValues(theirs, instanceLabel)
	for _, s := range slices.Concat(ours, theirs) {
		if s.name() == "up" && s.instance() != "" {
			j.oneSidedTargets[s.instance()] = ourInstances[s.instance()] != theirInstances[s.instance()]
		}
	}

	j.foreign, theirs = partition(theirs, func(s *summary) bool {
		return ourInstances[s.instance()] && !isSubset(common, s.labels)
	})
	ourCoverage, theirCoverage := findCoverage(ours, trial), findCoverage(theirs, trial)

	unmatched := indexByHash(theirs)
	for _, s := range ours {
		match := unmatched[s.labels.Hash()]
		delete(unmatched, s.labels.Hash())

		switch {
		case match != nil:
			j.compareValues(s, match)
		case s.changes == 0 && math.IsNaN(s.value): // VictoriaMetrics stores no NaN
			j.ourUndecided = append(j.ourUndecided, s)
		case isAbsenceCertain(s, ourCoverage, theirCoverage, trial):
			j.additional = append(j.additional, s)
			if !theirInstances[s.instance()] {
				j.absentInstances[s.instance()] = true
			}
		default:
			j.ourUndecided = append(j.ourUndecided, s)
		}
	}

	rest := slices.SortedFunc(maps.Values(unmatched), compareLabels)
	j.missing, j.undecided = partition(rest, func(s *summary) bool {
		return isAbsenceCertain(s, theirCoverage, ourCoverage, trial)
	})
	return j
}

func (j *judgement) compareValues(ours, theirs *summary) {
	hasOtherType := ours.isHistogram != theirs.isHistogram && ours.hasSampleDuring(theirs)
	isComparable := !j.collectors[ours.instance()] && !dependsOnProcess(ours, j.embedded[ours.instance()])
	isStuckOnOneSide := isStuck(ours, theirs) || isStuck(theirs, ours)
	hasOtherValue := isComparable && (isStuckOnOneSide || haveDifferentConstants(ours, theirs))
	if j.failsOnlyInTrial(ours, theirs) {
		j.job.Changed++
		const format = "%s: %d of %d scrapes fail in divvy, and %d of %d at the receiver"
		j.record(compare.Difference{Kind: compare.Value, Name: "up"}, ours, fmt.Sprintf(format, ours, ours.zeros, ours.count, theirs.zeros, theirs.count))
		return
	}
	if !hasOtherType && !hasOtherValue {
		j.job.Equal++
		return
	}

	j.job.Changed++
	example := fmt.Sprintf("%s is %s in divvy, and %s at the receiver", ours, describeValue(ours), describeValue(theirs))
	j.record(compare.Difference{Kind: compare.Value, Name: ours.name()}, ours, example)
}

func describeValue(s *summary) string {
	if s.isHistogram {
		return fmt.Sprintf("a native histogram with the count %v", s.value)
	}
	return fmt.Sprint(s.value)
}

// finish pairs the near matches, also with series of other jobs and instances, and returns the result.
func (j *judgement) finish(renamed []*summary) compare.Job {
	pairs := pairNearMatches(j.additional, slices.Concat(j.missing, j.undecided, j.foreign, renamed))
	isPaired := func(s *summary) bool { return pairs[s] != nil }

	for _, s := range j.additional {
		if isPaired(s) {
			j.recordNearMatch(s, pairs[s])
			continue
		}
		j.job.Additional++
		j.recordAbsence(compare.Additional, s)
	}

	// The trial may have seen too little of a target to call the counterpart of a missing series additional.
	j.missing = slices.DeleteFunc(j.missing, isPaired)
	counterparts := pairNearMatches(j.ourUndecided, j.missing)
	j.job.Undecided += len(j.ourUndecided)
	for _, s := range j.missing {
		if ours := counterparts[s]; ours != nil && ours.instance() == s.instance() {
			j.job.Undecided--
			j.recordNearMatch(ours, s)
			continue
		}

		j.job.Missing++
		j.recordAbsence(compare.Missing, s)
	}
	j.job.Undecided += len(slices.DeleteFunc(j.undecided, isPaired))
	j.foreign = slices.DeleteFunc(j.foreign, isPaired)

	slices.SortStableFunc(j.job.Differences, func(a, b compare.Difference) int { return b.Count - a.Count })
	return j.job
}

// recordAbsence names a whole target once, instead of each of its metrics.
func (j *judgement) recordAbsence(kind compare.Kind, s *summary) {
	d := compare.Difference{Kind: kind, Name: s.name()}
	if j.oneSidedTargets[s.instance()] {
		d = compare.Difference{Kind: kind, Instance: s.instance()}
	}
	j.record(d, s, s.String())
}

func (j *judgement) recordNearMatch(ours, theirs *summary) {
	names := listDifferentLabels(ours.labels, theirs.labels)
	d := compare.Difference{Kind: compare.Label, Name: strings.Join(names, ", ")}
	if isSameBound(d.Name, ours, theirs) {
		d.Link = boundsLink
	}

	var values []string
	for _, name := range names {
		if theirs.labels.Has(name) {
			values = append(values, fmt.Sprintf("%s=%q", name, theirs.labels.Get(name)))
		} else {
			values = append(values, "no "+name)
		}
	}

	j.job.Changed++
	j.record(d, ours, fmt.Sprintf("%s has %s at the receiver", ours, strings.Join(values, " and ")))
}

// record counts s for a difference.
func (j *judgement) record(d compare.Difference, s *summary, example string) {
	d.Link = cmp.Or(d.Link, findExporterLink(d.Kind, d.Name, s, j.embedded[s.instance()]))
	isOfTarget := d.Kind == compare.Label && !strings.HasSuffix(s.name(), "_info")
	switch {
	case d.Instance != "":
		d.Link = ""
	case j.collectors[s.instance()] && !isOfTarget:
		d.Link = ownMetricsLink
	}
	d.IsExpected = d.Link == exportersLink

	isSame := func(o compare.Difference) bool {
		hasSameSubject := o.Name == d.Name && o.Instance == d.Instance
		return hasSameSubject && o.Kind == d.Kind && o.Link == d.Link
	}
	if len(j.job.Differences) >= maxNamed && !slices.ContainsFunc(j.job.Differences, isSame) {
		d.Name, d.Instance = "", ""
	}
	i := slices.IndexFunc(j.job.Differences, isSame)
	if i < 0 {
		i = len(j.job.Differences)
		j.job.Differences = append(j.job.Differences, d)
	}

	found := &j.job.Differences[i]
	found.Count++
	if len(found.Examples) < maxExamples {
		found.Examples = append(found.Examples, example)
	}
}
