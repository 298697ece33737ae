package node

import (
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
)

// alloyMetric matches the metrics that Alloy has too. Its groups are the name after "alloy_".
var alloyMetric = regexp.MustCompile(
	`^(?:divvy_(build_info|(?:config|resources|component_controller|component_dependencies|component_evaluation)_.*)|` +
		`(prometheus_relabel_.*|prometheus_target_cache_size))$`)

// addAlloyNames returns a gatherer that also has these metrics under Alloy's names, so that keep
// rules and dashboards written for Alloy find them.
func addAlloyNames(g prometheus.Gatherer) prometheus.GathererFunc {
	return func() ([]*dto.MetricFamily, error) {
		families, err := g.Gather()
		for _, f := range families {
			if m := alloyMetric.FindStringSubmatch(f.GetName()); m != nil {
				families = append(families, &dto.MetricFamily{
					Name:   new("alloy_" + m[1] + m[2]),
					Help:   f.Help,
					Type:   f.Type,
					Metric: f.Metric,
				})
			}
		}

		slices.SortFunc(families, func(a, b *dto.MetricFamily) int { return strings.Compare(a.GetName(), b.GetName()) })
		return families, err
	}
}
