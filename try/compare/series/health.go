package series

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/try/compare"
)

// healthNames are the series that are never sampled, so that a target that fails only in divvy is always found.
var healthNames = []string{"up", "scrape_samples_scraped"}

func isHealth(s *summary) bool { return slices.Contains(healthNames, s.name()) }

// fetchHealth replaces the health of the targets in a sample by that of all targets in the scope.
func (f *fetcher) fetchHealth(ctx context.Context, scope selector.Selector, ours []*summary) error {
	health, _ := partition(ours, isHealth)
	names := labels.MustNewMatcher(labels.MatchRegexp, nameLabel, strings.Join(healthNames, "|"))

	all := &fetcher{api: f.api, window: f.window, history: f.history, bytes: math.MinInt} // the queries bound its size
	if err := all.fetch(ctx, narrow(scope, names), health, 0); err != nil {
		return err
	}
	if all.isSampled {
		return errLimit
	}

	f.ours = append(slices.DeleteFunc(f.ours, isHealth), all.ours...)
	f.theirs = append(slices.DeleteFunc(f.theirs, isHealth), all.theirs...)
	return nil
}

// failsOnlyInTrial reports whether two series are the health of a target that only the present collector can
// scrape. Unlike other values, it needs no constant series, which an overloaded machine does not give.
func (j *judgement) failsOnlyInTrial(ours, theirs *summary) bool {
	if ours.name() != "up" || theirs.zeros == theirs.count {
		return false
	}

	hasNeverWorked := ours.zeros == ours.count && j.down[ours.instance()]
	failsMostly := ours.zeros > 1 && 2*ours.zeros >= ours.count
	worksThroughout := theirs.zeros == 0 && theirs.last >= ours.last-ours.step()
	return (hasNeverWorked && theirs.value == 1) || (failsMostly && worksThroughout)
}

// countTargets adds the targets of a job to a section. compared has the series that sampling has left.
func countTargets(section *compare.Section, compared []*summary, isSampled bool) {
	_, others := partition(compared, isHealth)
	hasOthers := collectValues(others, instanceLabel)

	for instance, targets := range listTargets(compared) {
		section.Targets += len(targets)
		if isSampled && !hasOthers[instance] {
			section.HealthOnly += len(targets)
		}
	}
	section.IsSampled = section.IsSampled || isSampled
}
