package receive

import (
	"errors"
	"fmt"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	writev2 "github.com/prometheus/prometheus/prompb/io/prometheus/write/v2"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/telemetry"
)

// decodeV2 decodes io.prometheus.write.v2.Request. limit bounds its memory use. An error means that
// the whole body is unusable. If typed is set, the type and unit of each series are added as
// labels.
func decodeV2(body []byte, limit int, typed bool, reserved *memory.Reservation) (decodedRequest, error) {
	var req writev2.Request
	if err := req.Unmarshal(body); err != nil {
		return decodedRequest{}, fmt.Errorf("decode request: %w", err)
	}

	// Beyond the limit, the builder skips the remaining series.
	text := measureReferences(&req)
	if err := reserved.Grow(int(min(text, int64(limit)))); err != nil {
		return decodedRequest{}, fmt.Errorf("decode request: %w", err)
	}

	d := decoderV2{symbols: req.Symbols, typed: typed, builder: labelBuilder{remaining: limit}}
	d.out.series = make([]series, 0, len(req.Timeseries))
	for i := range req.Timeseries {
		d.addSeries(&req.Timeseries[i])
	}
	return d.out, nil
}

// measureReferences returns the length of the symbols of req, counted once for each reference.
func measureReferences(req *writev2.Request) (bytes int64) {
	add := func(refs ...uint32) {
		for _, ref := range refs {
			if uint64(ref) < uint64(len(req.Symbols)) {
				bytes += int64(len(req.Symbols[ref]))
			}
		}
	}

	for i := range req.Timeseries {
		ts := &req.Timeseries[i]
		add(ts.LabelsRefs...)
		add(ts.Metadata.HelpRef, ts.Metadata.UnitRef)
		for k := range ts.Exemplars {
			add(ts.Exemplars[k].LabelsRefs...)
		}
	}
	return bytes
}

// A decoderV2 turns references to symbols into labels.
type decoderV2 struct {
	symbols []string
	typed   bool
	builder labelBuilder
	out     decodedRequest
}

// addSeries adds ts to the request, or records an error.
func (d *decoderV2) addSeries(ts *writev2.TimeSeries) {
	d.out.samples += len(ts.Samples) + len(ts.Histograms)
	s, err := d.decodeSeries(ts)
	if err != nil {
		d.out.addError(err)
		return
	}

	for i := range ts.Exemplars {
		e := &ts.Exemplars[i]
		lset, err := d.decodeLabels(e.LabelsRefs, (*labelBuilder).buildLabels)
		if err != nil {
			d.out.addItemError("exemplar", s.labels, err)
			continue
		}
		s.exemplars = append(s.exemplars, exemplar.Exemplar{
			Labels: lset,
			Value:  e.Value,
			Ts:     e.Timestamp,
			HasTs:  e.Timestamp != 0,
		})
	}

	d.out.series = append(d.out.series, s)
}

// decodeSeries returns ts without its exemplars.
func (d *decoderV2) decodeSeries(ts *writev2.TimeSeries) (series, error) {
	lset, err := d.decodeLabels(ts.LabelsRefs, (*labelBuilder).buildSeriesLabels)
	if err != nil {
		return series{}, err
	}

	s := series{labels: lset, samples: make([]sample, len(ts.Samples))}
	s.md, err = d.decodeMetadata(ts, lset.Get(model.MetricNameLabel))
	if err != nil {
		return series{}, fmt.Errorf("metadata of %s: %w", lset, err)
	}
	if d.typed && s.md != nil {
		s.labels = withType(lset, s.md)
	}

	for i, p := range ts.Samples {
		s.samples[i] = sample{t: p.Timestamp, start: p.StartTimestamp, v: p.Value}
	}

	for i := range ts.Histograms {
		h, err := decodeHistogramV2(&ts.Histograms[i])
		if err != nil {
			d.out.addItemError("histogram", lset, err)
			continue
		}
		s.histograms = append(s.histograms, h)
	}
	return s, nil
}

// decodeLabels resolves pairs of references.
func (d *decoderV2) decodeLabels(
	refs []uint32, finish func(*labelBuilder) (telemetry.Labels, error),
) (telemetry.Labels, error) {
	if len(refs)%2 != 0 {
		return telemetry.Labels{}, errors.New("a label name without a value")
	}

	d.builder.reset()
	for i := 0; i < len(refs); i += 2 {
		name, err := d.lookupSymbol(refs[i])
		if err != nil {
			return telemetry.Labels{}, err
		}
		value, err := d.lookupSymbol(refs[i+1])
		if err != nil {
			return telemetry.Labels{}, err
		}
		if err := d.builder.addLabel(name, value); err != nil {
			return telemetry.Labels{}, err
		}
	}
	return finish(&d.builder)
}

func (d *decoderV2) lookupSymbol(ref uint32) (string, error) {
	if uint64(ref) >= uint64(len(d.symbols)) {
		return "", fmt.Errorf("symbol %d of %d", ref, len(d.symbols))
	}
	return d.symbols[ref], nil
}

// decodeMetadata returns the metadata of ts, or nil if it has none.
func (d *decoderV2) decodeMetadata(ts *writev2.TimeSeries, name string) (*telemetry.Metadata, error) {
	hasType := ts.Metadata.Type != writev2.Metadata_METRIC_TYPE_UNSPECIFIED
	if !hasType && ts.Metadata.HelpRef == 0 && ts.Metadata.UnitRef == 0 {
		return nil, nil
	}

	help, err := d.lookupSymbol(ts.Metadata.HelpRef)
	if err != nil {
		return nil, err
	}
	unit, err := d.lookupSymbol(ts.Metadata.UnitRef)
	if err != nil {
		return nil, err
	}

	// A sink copies the texts for each family, and the unit may become a label.
	d.builder.remaining -= len(help) + len(unit)
	if len(unit) > maxLabelBytes {
		return nil, fmt.Errorf("a unit of more than %d bytes", maxLabelBytes)
	}

	t, known := typesV2[ts.Metadata.Type]
	if !known {
		t = model.MetricTypeUnknown
	}
	return &telemetry.Metadata{Family: familyOf(name, t), Type: t, Unit: unit, Help: help}, nil
}

// typesV2 translates the types of version 2.0; others are unknown.
var typesV2 = map[writev2.Metadata_MetricType]model.MetricType{
	writev2.Metadata_METRIC_TYPE_COUNTER:        model.MetricTypeCounter,
	writev2.Metadata_METRIC_TYPE_GAUGE:          model.MetricTypeGauge,
	writev2.Metadata_METRIC_TYPE_HISTOGRAM:      model.MetricTypeHistogram,
	writev2.Metadata_METRIC_TYPE_GAUGEHISTOGRAM: model.MetricTypeGaugeHistogram,
	writev2.Metadata_METRIC_TYPE_SUMMARY:        model.MetricTypeSummary,
	writev2.Metadata_METRIC_TYPE_INFO:           model.MetricTypeInfo,
	writev2.Metadata_METRIC_TYPE_STATESET:       model.MetricTypeStateset,
}

// decodeHistogramV2 converts and validates a histogram.
func decodeHistogramV2(p *writev2.Histogram) (telemetry.HistogramSample, error) {
	h := telemetry.HistogramSample{T: p.Timestamp, ST: p.StartTimestamp}
	if p.IsFloatHistogram() {
		h.FH = p.ToFloatHistogram()
	} else {
		h.H = p.ToIntHistogram()
	}
	return h, validateHistogram(h)
}
