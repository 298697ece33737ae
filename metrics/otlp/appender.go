package otlp

import (
	"errors"
	"slices"
	"strconv"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"

	"github.com/divvy-collector/divvy/metrics/receive"
	"github.com/divvy-collector/divvy/telemetry"
)

// An appender collects what the translator appends.
type appender struct {
	add       func(receive.Point)
	origin    origin
	seenInfos map[infoSample]bool
}

// An infoSample is a sample of target_info. There is one for each origin in a resource, though
// they are the same.
type infoSample struct {
	labels telemetry.Labels
	t      int64
}

const infoName = "target_info"

var _ storage.AppenderV2 = (*appender)(nil)

// errRollbackUnsupported says that nothing can be taken back.
var errRollbackUnsupported = errors.New("not supported")

func (a *appender) Append(_ storage.SeriesRef, ls labels.Labels, start, t int64, v float64, h *histogram.Histogram, fh *histogram.FloatHistogram, o storage.AppendV2Options) (storage.SeriesRef, error) {
	ls = repairLabels(ls)
	if o.MetricFamilyName == infoName {
		if key := (infoSample{ls, t}); a.seenInfos[key] {
			return 0, nil
		} else {
			a.seenInfos[key] = true
		}
	}
	if a.origin == originOpenMetrics {
		ls = formatOpenMetricsBound(ls, o.Metadata.Type)
	}
	a.add(receive.Point{
		Labels: ls, Start: start, T: t, V: v, H: h, FH: fh, Exemplars: slices.Clone(o.Exemplars),
		Metadata: &telemetry.Metadata{Family: o.MetricFamilyName, Type: o.Metadata.Type, Unit: repairText(o.Metadata.Unit), Help: repairText(o.Metadata.Help)},
	})
	return 0, nil
}

// Commit has nothing to do.
func (*appender) Commit() error { return nil }

// Rollback is never called.
func (*appender) Rollback() error { return errRollbackUnsupported }

// boundLabels are those that have the bound of a bucket or a quantile.
var boundLabels = map[model.MetricType]string{
	model.MetricTypeHistogram: model.BucketLabel,
	model.MetricTypeSummary:   model.QuantileLabel,
}

// formatOpenMetricsBound returns ls with the bound as OpenMetrics writes it.
func formatOpenMetricsBound(ls labels.Labels, t model.MetricType) labels.Labels {
	name := boundLabels[t]
	if name == "" || !ls.Has(name) {
		return ls
	}
	bound, err := strconv.ParseFloat(ls.Get(name), 64)
	if err != nil {
		return ls
	}
	b := labels.NewBuilder(ls)
	b.Set(name, labels.FormatOpenMetricsFloat(bound))
	return b.Labels()
}
