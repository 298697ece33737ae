// Package telemetry defines the types that all domains share: labels, targets, series metadata,
// batches of samples, and Sink, the interface between the components of the metrics pipeline.
//
// Labels and histograms use the Prometheus model types, so that Prometheus rules, parsers and
// encoders work without conversion.
//
// Invariant: this package imports no pipeline components and runs no background goroutines.
package telemetry

import (
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// Labels is a sorted set of labels; it is immutable.
type Labels = labels.Labels

// A Target is the label set of a discovered scrape target. Labels that start with "__" control the
// scrape (__address__, __scheme__, __metrics_path__, __param_*, __meta_*); the others are added to
// its series.
type Target = labels.Labels

// A Discovery describes the target that a batch was scraped from. It is immutable.
type Discovery struct {
	Labels Target // as discovered, including __meta_*
	Scheme string // of the scraped URL
}

// Metadata describes a metric family.
type Metadata struct {
	Family string // name in the TYPE line: without _total, _bucket and the like
	Type   model.MetricType
	Unit   string
	Help   string
}
