package receive

import (
	"fmt"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/prompb"

	"github.com/divvy-collector/divvy/telemetry"
)

// decodeV1 decodes prometheus.WriteRequest. limit bounds its memory use. An error means that the
// whole body is unusable.
func decodeV1(body []byte, limit int) (decodedRequest, error) {
	var req prompb.WriteRequest
	if err := req.Unmarshal(body); err != nil {
		return decodedRequest{}, fmt.Errorf("decode request: %w", err)
	}

	out := decodedRequest{series: make([]series, 0, len(req.Timeseries))}
	builder := labelBuilder{remaining: limit}
	for i := range req.Timeseries {
		out.addV1(&req.Timeseries[i], &builder)
	}

	for i := range req.Metadata {
		m := &req.Metadata[i]
		out.families = append(out.families, telemetry.Metadata{
			Family: m.MetricFamilyName,
			Type:   typesV1[m.Type],
			Unit:   m.Unit,
			Help:   m.Help,
		})
	}
	return out, nil
}

// typesV1 translates the types of version 1.0; the zero value is unknown.
var typesV1 = map[prompb.MetricMetadata_MetricType]model.MetricType{
	prompb.MetricMetadata_UNKNOWN:        model.MetricTypeUnknown,
	prompb.MetricMetadata_COUNTER:        model.MetricTypeCounter,
	prompb.MetricMetadata_GAUGE:          model.MetricTypeGauge,
	prompb.MetricMetadata_HISTOGRAM:      model.MetricTypeHistogram,
	prompb.MetricMetadata_GAUGEHISTOGRAM: model.MetricTypeGaugeHistogram,
	prompb.MetricMetadata_SUMMARY:        model.MetricTypeSummary,
	prompb.MetricMetadata_INFO:           model.MetricTypeInfo,
	prompb.MetricMetadata_STATESET:       model.MetricTypeStateset,
}

// addV1 adds ts to the request, or records an error.
func (r *decodedRequest) addV1(ts *prompb.TimeSeries, builder *labelBuilder) {
	r.samples += len(ts.Samples) + len(ts.Histograms)
	lset, err := decodeLabelsV1(ts.Labels, builder, (*labelBuilder).buildSeriesLabels)
	if err != nil {
		r.addError(err)
		return
	}

	s := series{labels: lset, samples: make([]sample, len(ts.Samples))}
	for i, p := range ts.Samples {
		s.samples[i] = sample{t: p.Timestamp, v: p.Value}
	}

	for i := range ts.Histograms {
		h, err := decodeHistogramV1(&ts.Histograms[i])
		if err != nil {
			r.addItemError("histogram", lset, err)
			continue
		}
		s.histograms = append(s.histograms, h)
	}

	for _, e := range ts.Exemplars {
		lset, err := decodeLabelsV1(e.Labels, builder, (*labelBuilder).buildLabels)
		if err != nil {
			r.addItemError("exemplar", s.labels, err)
			continue
		}
		s.exemplars = append(s.exemplars, exemplar.Exemplar{
			Labels: lset,
			Value:  e.Value,
			Ts:     e.Timestamp,
			HasTs:  e.Timestamp != 0,
		})
	}

	r.series = append(r.series, s)
}

// decodeLabelsV1 converts list. finish builds and validates the result, for a series or an
// exemplar.
func decodeLabelsV1(
	list []prompb.Label, builder *labelBuilder, finish func(*labelBuilder) (telemetry.Labels, error),
) (telemetry.Labels, error) {
	builder.reset()
	for _, l := range list {
		if err := builder.addLabel(l.Name, l.Value); err != nil {
			return telemetry.Labels{}, err
		}
	}
	return finish(builder)
}

// decodeHistogramV1 converts and validates a histogram.
func decodeHistogramV1(p *prompb.Histogram) (telemetry.HistogramSample, error) {
	h := telemetry.HistogramSample{T: p.Timestamp}
	if p.IsFloatHistogram() {
		h.FH = p.ToFloatHistogram()
	} else {
		h.H = p.ToIntHistogram()
	}
	return h, validateHistogram(h)
}

// validateHistogram returns an error if the buckets of h are inconsistent.
func validateHistogram(h telemetry.HistogramSample) error {
	if h.FH != nil {
		return h.FH.Validate()
	}
	return h.H.Validate()
}
