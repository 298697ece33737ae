package receive

import (
	"context"
	"fmt"

	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/histogram"

	"github.com/divvy-collector/divvy/telemetry"
)

// A Request collects samples from sources other than remote write. The zero Request is empty.
type Request struct {
	series  []series
	samples []sample // backing array for the samples of series
}

// Reset empties r and keeps its memory.
func (r *Request) Reset() {
	clear(r.series)
	r.series = r.series[:0]
	r.samples = r.samples[:0]
}

// A Point is one sample of one series. Times are Unix milliseconds.
type Point struct {
	Labels    telemetry.Labels
	Metadata  *telemetry.Metadata // nil: unknown
	Start, T  int64               // Start is 0 if unknown
	V         float64             // used unless H or FH is set
	H         *histogram.Histogram
	FH        *histogram.FloatHistogram
	Exemplars []exemplar.Exemplar
}

// Add adds a point. The points of a series must be added in order.
func (r *Request) Add(p Point) {
	s := series{labels: p.Labels, md: p.Metadata, exemplars: p.Exemplars}
	if p.H == nil && p.FH == nil {
		r.samples = append(r.samples, sample{t: p.T, start: p.Start, v: p.V})
		s.samples = r.samples[len(r.samples)-1:]
	} else {
		s.histograms = []telemetry.HistogramSample{{T: p.T, ST: p.Start, H: p.H, FH: p.FH}}
	}
	r.series = append(r.series, s)
}

// Take appends the samples of q, and returns nil once the sink has committed them. After an
// error, the sink may have accepted some of them.
func (r *Receiver) Take(ctx context.Context, q *Request) error {
	commit, err := r.Append(q)
	if err != nil {
		return err
	}
	return commit(ctx)
}

// Append is the first step of Take, which determines the order of the samples. The function that
// it returns is the second step, which waits until the sink has committed them.
func (r *Receiver) Append(q *Request) (commit func(context.Context) error, err error) {
	s := r.state.Load()
	if _, err := r.storeSeries(s, q.series); err != nil {
		return nil, fmt.Errorf("append: %w", err)
	}

	return func(ctx context.Context) error {
		if err := s.cache.sink.Flush(ctx); err != nil {
			return fmt.Errorf("commit: %w", err)
		}
		return nil
	}, nil
}
