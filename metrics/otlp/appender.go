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

// An appender collects the samples that the translator produces.
type appender struct {
	add       func(receive.Point)
	origin    origin
	seenInfos map[infoSample]bool
}

// An infoSample identifies a sample of target_info. The translator emits the same sample once per
// origin in a resource, so duplicates must be removed.
type infoSample struct {
	labels telemetry.Labels
	t      int64
}

const infoName = "target_info"

var _ storage.AppenderV2 = (*appender)(nil)

var errRollbackUnsupported = errors.New("not supported")

func (a *appender) Append(
	_ storage.SeriesRef, ls labels.Labels, start, t int64,
	v float64, h *histogram.Histogram, fh *histogram.FloatHistogram, o storage.AppendV2Options,
) (storage.SeriesRef, error) {
	ls = repairLabels(ls)
	if isTargetInfo(o.MetricFamilyName) {
		key := infoSample{ls, t}
		if a.seenInfos[key] {
			return 0, nil
		}
		a.seenInfos[key] = true
	}

	if a.origin == originOpenMetrics {
		ls = formatOpenMetricsBound(ls, o.Metadata.Type)
	}

	a.add(receive.Point{
		Labels:    ls,
		Start:     start,
		T:         t,
		V:         v,
		H:         h,
		FH:        fh,
		Exemplars: slices.Clone(o.Exemplars),
		Metadata: &telemetry.Metadata{
			Family: o.MetricFamilyName,
			Type:   o.Metadata.Type,
			Unit:   repairText(o.Metadata.Unit),
			Help:   repairText(o.Metadata.Help),
		},
	})
	return 0, nil
}

// Commit is a no-op.
func (*appender) Commit() error { return nil }

// Rollback is never called.
func (*appender) Rollback() error { return errRollbackUnsupported }

// boundLabels maps a metric type to the label that holds its bucket bound or quantile.
var boundLabels = map[model.MetricType]string{
	model.MetricTypeHistogram: model.BucketLabel,
	model.MetricTypeSummary:   model.QuantileLabel,
}

// formatOpenMetricsBound returns ls with its le or quantile label in OpenMetrics format.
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
