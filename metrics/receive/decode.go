package receive

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// A decodedRequest is the content of a request of either version.
type decodedRequest struct {
	series    []series
	families  []telemetry.Metadata // version 1.0 only, which sends metadata separately from series
	errs      []error              // the first maxReportedErrors
	numErrors int                  // number of skipped series, histograms and exemplars
	samples   int                  // number of sent samples and histograms, including the skipped ones
}

// A series is one series of a request. Times are Unix milliseconds.
type series struct {
	labels     telemetry.Labels
	md         *telemetry.Metadata // nil if the request has none
	samples    []sample
	histograms []telemetry.HistogramSample // without handles
	exemplars  []exemplar.Exemplar
	known      *Series // nil unless the source keeps the series
}

// A sample is one value of a series.
type sample struct {
	t, start int64 // start is 0 if unknown
	v        float64
}

const (
	maxReportedErrors = 5       // in one response
	maxLabelBytes     = 1 << 20 // of a name or a value
	maxSeriesBytes    = 8 << 20 // of a label set, as for a scraped series
)

// addError records why a series, histogram or exemplar was skipped, for the response.
func (r *decodedRequest) addError(err error) {
	r.numErrors++
	if len(r.errs) < maxReportedErrors {
		r.errs = append(r.errs, err)
	}
}

// addItemError is like addError. It formats the labels of the series only for a reported error.
func (r *decodedRequest) addItemError(item string, of telemetry.Labels, err error) {
	if len(r.errs) < maxReportedErrors {
		err = fmt.Errorf("%s of %.1000s: %w", item, of, err)
	}
	r.addError(err)
}

// countSkipped returns the number of samples and histograms that were skipped.
func (r *decodedRequest) countSkipped() int {
	n := r.samples
	for _, s := range r.series {
		n -= len(s.samples) + len(s.histograms)
	}
	return n
}

// joinErrors returns the recorded errors as one, or nil.
func (r *decodedRequest) joinErrors() error {
	if r.numErrors == 0 {
		return nil
	}
	return fmt.Errorf("%d series not fully accepted: %w", r.numErrors, errors.Join(r.errs...))
}

// A labelBuilder builds the label sets of a request one at a time, within a size limit.
type labelBuilder struct {
	builder   labels.ScratchBuilder
	remaining int // budget for the labels of the request, in bytes
	size      int // of the current label set
}

// reset starts a new label set.
func (b *labelBuilder) reset() {
	b.builder.Reset()
	b.size = 0
}

// addLabel validates and adds one label. A label with an empty value is omitted.
func (b *labelBuilder) addLabel(name, value string) error {
	b.remaining -= len(name) + len(value)
	b.size += len(name) + len(value)

	switch {
	case b.remaining < 0:
		return errTooLarge
	case b.size > maxSeriesBytes:
		return fmt.Errorf("labels of more than %d bytes", maxSeriesBytes)
	case len(name) > maxLabelBytes || len(value) > maxLabelBytes:
		return fmt.Errorf("a label of more than %d bytes", maxLabelBytes)
	case !model.UTF8Validation.IsValidLabelName(name):
		return fmt.Errorf("label name %q is not valid", name)
	case !utf8.ValidString(value):
		return fmt.Errorf("value %q of label %s is not valid UTF-8", value, name)
	}

	if value != "" {
		b.builder.Add(name, value)
	}
	return nil
}

// buildLabels returns the labels added since reset, sorted.
func (b *labelBuilder) buildLabels() (telemetry.Labels, error) {
	b.builder.Sort()
	lset := b.builder.Labels()
	if name, twice := lset.HasDuplicateLabelNames(); twice {
		return lset, fmt.Errorf("label %s twice in %s", name, lset)
	}
	return lset, nil
}

// buildSeriesLabels is like buildLabels, but requires a metric name.
func (b *labelBuilder) buildSeriesLabels() (telemetry.Labels, error) {
	lset, err := b.buildLabels()
	if err == nil && !lset.Has(model.MetricNameLabel) {
		return lset, fmt.Errorf("no metric name in %s", lset)
	}
	return lset, err
}

// withType returns lset with the labels __type__ and __unit__ of md.
func withType(lset telemetry.Labels, md *telemetry.Metadata) telemetry.Labels {
	b := labels.NewBuilder(lset)
	b.Del(model.MetricTypeLabel, model.MetricUnitLabel)
	if md.Type != model.MetricTypeUnknown {
		b.Set(model.MetricTypeLabel, string(md.Type))
	}
	b.Set(model.MetricUnitLabel, md.Unit)
	return b.Labels()
}

// familySuffixes are the suffixes by which a series name may differ from its family name.
var familySuffixes = []string{"_bucket", "_sum", "_count", "_total"}

// familyOf returns the name of the family of a series, given its type.
func familyOf(name string, t model.MetricType) string {
	var suffixes []string
	switch t {
	case model.MetricTypeHistogram, model.MetricTypeGaugeHistogram:
		suffixes = familySuffixes[:3]
	case model.MetricTypeSummary:
		suffixes = familySuffixes[1:3]
	}

	for _, suffix := range suffixes {
		if family, has := strings.CutSuffix(name, suffix); has {
			return family
		}
	}
	return name
}
