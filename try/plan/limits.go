package plan

import (
	"slices"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
	"github.com/divvy-collector/divvy/telemetry"
)

// Limits are the limits of a prometheus.scrape for each target. Zero means no limit.
type Limits struct {
	Series  uint `json:"series,omitempty"`
	Samples uint `json:"samples,omitempty"`
}

// reportNames are the metrics that a scrape adds, which no limit counts.
var reportNames = []string{
	"up", "scrape_duration_seconds", "scrape_samples_scraped", "scrape_samples_post_metric_relabeling",
	"scrape_series_added", "scrape_timeout_seconds", "scrape_sample_limit", "scrape_body_size_bytes",
}

// A limitedTarget is a target that gets other limits.
type limitedTarget struct {
	scrape   *Component // in the new configuration
	identity [2]string
}

// limitedTargets has the series of each such target that the rules keep.
type limitedTargets map[limitedTarget][]telemetry.Labels

func (t limitedTargets) add(r router, writer string, series telemetry.Labels) {
	identity := identifyTarget(series)
	if slices.Contains(reportNames, series.Get(model.MetricNameLabel)) {
		return
	}

	for _, o := range r.origins[identity] {
		scrape := r.after[o.after]
		if scrape != nil && hasNewLimits(r.before[o.before], scrape) && r.findRoute(o.before, writer) != nil {
			key := limitedTarget{scrape, identity}
			t[key] = append(t[key], series)
			return
		}
	}
}

// hasNewLimits reports whether a scrape has limits that differ from those of old, which may be nil.
func hasNewLimits(old, scrape *Component) bool {
	return scrape.Limits != Limits{} && (old == nil || old.Limits != scrape.Limits)
}

// countDropped calls drop for the series beyond the limits. Each known series stands for weight series.
func (t limitedTargets) countDropped(weight float64, drop func(cause string, series telemetry.Labels)) {
	for target, series := range t {
		limits := target.scrape.Limits
		size := float64(len(series)) * weight

		switch {
		case limits.Samples > 0 && size > float64(limits.Samples):
			for _, lset := range series {
				drop("sample_limit of "+target.scrape.ID, lset)
			}
		case limits.Series > 0 && size > float64(limits.Series):
			for i, isAdmitted := range scrapecache.PredictAdmission(series, int(float64(limits.Series)/weight)) {
				if !isAdmitted {
					drop("series_limit of "+target.scrape.ID, series[i])
				}
			}
		}
	}
}

// hidesTargets reports whether the series of a running scrape may be sent without the job and
// instance of their targets.
func (g graph) hidesTargets(scrape *Component) bool {
	r := route{graph: g, applied: map[string]bool{}}
	for id, c := range g {
		if len(c.Aggregations) > 0 && g.reaches(scrape.ID, id) {
			return true
		}
		for _, rule := range slices.Concat(c.Rules...) {
			r.applied[rule.Line()] = true
		}
	}
	return r.isChangedLater(model.JobLabel, nil, scrape) || r.isChangedLater(model.InstanceLabel, nil, scrape)
}
