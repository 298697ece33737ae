package report

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/internal/telemetry/volume"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Volume is the response of /api/v0/fleet/volume.
type Volume struct {
	volume.Report
	Nodes  int      `json:"nodes"` // number of nodes that responded
	Silent []Silent `json:"silent"`
}

// Volume returns the volume of data that all nodes send. It fails if q is invalid.
func (r *Reporter) Volume(ctx context.Context, q volume.Query) (Volume, error) {
	b, err := volume.NewBuilder(q)
	if err != nil {
		return Volume{}, fmt.Errorf("read the selector: %w", err)
	}
	q.Limit = 0
	polled := pollAll(ctx, r, request{Want: wantVolume, Volume: q}, func() volume.Report { return r.measureVolume(q) })
	for _, part := range polled.values() {
		b.AddReport(part)
	}
	return Volume{Report: b.Build(), Nodes: len(polled.responses), Silent: nonNil(polled.silent)}, nil
}

// A volumeCache has this node's last report, so that an open page costs little. Its lock also
// allows only one snapshot of the series at a time.
type volumeCache struct {
	mu     sync.Mutex
	query  volume.Query
	report volume.Report
	until  time.Time
}

func (r *Reporter) measureVolume(q volume.Query) volume.Report {
	b, err := volume.NewBuilder(q)
	if err != nil || r.cfg.AddVolume == nil {
		return volume.Report{}
	}
	c := &r.volume
	c.mu.Lock()
	defer c.mu.Unlock()
	if start := time.Now(); q != c.query || !start.Before(c.until) {
		r.cfg.AddVolume(b, q.Component)
		c.query, c.report = q, b.BuildPart()
		for _, t := range c.report.Tables {
			for i := range t.Rows {
				t.Rows[i].Labels = status.HideLabels(t.Rows[i].Labels)
			}
		}
		c.until = start.Add(min(throttleFactor*time.Since(start), 30*time.Second))
	}
	return c.report
}

// Samples of series are limited for each node and for the fleet.
const maxNodeSample, maxFleetSample = 20_000, 100_000

// SampleSeries returns samples of the series that all nodes send.
func (r *Reporter) SampleSeries(ctx context.Context) ([]volume.Sample, []Silent) {
	limit := maxFleetSample / (1 + len(r.listLivePeers()))
	polled := pollAll(ctx, r, request{Want: wantSeries, Limit: limit}, func() []volume.Sample { return r.sampleSeriesHere(limit) })
	return slices.Concat(polled.values()...), polled.silent
}

func (r *Reporter) sampleSeriesHere(limit int) []volume.Sample {
	if r.cfg.SampleSeries == nil {
		return nil
	}
	r.volume.mu.Lock()
	defer r.volume.mu.Unlock()
	samples := r.cfg.SampleSeries(min(limit, maxNodeSample))
	for _, s := range samples {
		for i, lset := range s.Series {
			s.Series[i] = status.HideLabels(lset)
		}
	}
	return samples
}
