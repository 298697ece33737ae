package reduce

import (
	"cmp"
	"maps"
	"slices"

	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/queries"
)

// restrictNameless lets each selector without a name stand for the metrics of f that it can match.
func restrictNameless(f Fleet, set *queries.Set) error {
	found := map[string][]string{}
	return set.RestrictNameless(func(s selector.Selector) (names []string, err error) {
		if _, isKnown := found[s.String()]; !isKnown {
			found[s.String()], err = f.listMatchable(s)
		}
		return found[s.String()], err
	})
}

// listMatchable returns the metrics whose series can match a selector. It compares the values only of the
// labels of targets, because another label, such as a status code, may get any value later.
func (f Fleet) listMatchable(s selector.Selector) ([]string, error) {
	up := cmp.Or(f.Survey.Metrics["up"], &volume.Metric{})
	metrics := maps.Clone(f.Survey.Metrics)

	var ofTargets selector.Selector
	for _, m := range s {
		if _, isOfTarget := up.Labels[m.Name]; isOfTarget {
			ofTargets = append(ofTargets, m)
		}

		maps.DeleteFunc(metrics, func(_ string, metric *volume.Metric) bool {
			mayBeAdded := slices.Contains(receiverLabels, m.Name)
			return !mayBeAdded && !metric.MayMatch(m)
		})
	}

	if len(ofTargets) > 0 && len(metrics) > 0 {
		matching, err := f.SurveySelected(ofTargets)
		if err != nil {
			return nil, err
		}
		maps.DeleteFunc(metrics, func(name string, _ *volume.Metric) bool { return matching.Metrics[name] == nil })
	}
	return slices.Sorted(maps.Keys(metrics)), nil
}
