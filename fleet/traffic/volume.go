package traffic

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// Volume is the response of /api/v0/fleet/volume.
type Volume struct {
	volume.Report
	Nodes  int            `json:"nodes"` // number of nodes that responded
	Silent []fleet.Silent `json:"silent"`

	Proposals *Proposals `json:"proposals,omitempty"` // only on request
}

// Volume returns the volume of data that all nodes send. It fails if q is invalid.
func (m *Meter) Volume(ctx context.Context, q volume.Query) (Volume, error) {
	b, err := volume.NewBuilder(q)
	if err != nil {
		return Volume{}, err
	}

	var proposals *Proposals
	if q.Propose {
		matchers, _ := selector.Parse(q.Selector)
		proposals = m.proposer.proposeRules(ctx, q, matchers)
	}

	q.Limit = 0
	q.Propose = false
	req := poll.Request{Want: poll.WantVolume, Volume: q}
	polled := poll.All(ctx, m.poller, req, func() volume.Report { return m.volume.measureVolume(q) })

	for _, part := range polled.Values() {
		b.AddReport(part)
	}
	return Volume{
		Report:    b.Build(),
		Nodes:     len(polled.Responses),
		Silent:    fleet.NonNil(polled.Silent),
		Proposals: proposals,
	}, nil
}

// A localVolume measures and samples the data that this node sends. It caches the last report, so
// that an open page costs little.
type localVolume struct {
	cfg *Config

	mu     sync.Mutex // also allows only one snapshot of the series at a time
	query  volume.Query
	report volume.Report
	until  time.Time
}

// measureVolume returns this node's part of the report for q.
func (m *localVolume) measureVolume(q volume.Query) volume.Report {
	b, err := volume.NewBuilder(q)
	if err != nil || m.cfg.AddVolume == nil {
		return volume.Report{}
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	start := time.Now()
	if q == m.query && start.Before(m.until) {
		return m.report
	}

	m.cfg.AddVolume(b, q.Component)
	m.query = q
	m.report = b.BuildPart()
	for _, t := range m.report.Tables {
		for i := range t.Rows {
			t.Rows[i].Labels = status.HideLabels(t.Rows[i].Labels)
		}
	}

	m.until = start.Add(min(poll.ThrottleFactor*time.Since(start), 30*time.Second))
	return m.report
}

// Samples of series are limited for each node and for the fleet.
const (
	maxNodeSample  = 20_000
	maxFleetSample = 100_000
)

// SampleSeries returns samples of the series that all nodes send.
func (m *Meter) SampleSeries(ctx context.Context) ([]volume.Sample, []fleet.Silent) {
	limit := maxFleetSample / (1 + len(m.cfg.ListLivePeers()))
	req := poll.Request{Want: poll.WantSeries, Limit: limit}
	polled := poll.All(ctx, m.poller, req, func() []volume.Sample { return m.volume.sampleSeries(limit) })
	return slices.Concat(polled.Values()...), polled.Silent
}

// sampleSeries returns samples of the series that this node sends.
func (m *localVolume) sampleSeries(limit int) []volume.Sample {
	if m.cfg.SampleSeries == nil {
		return nil
	}

	m.mu.Lock()
	defer m.mu.Unlock()

	samples := m.cfg.SampleSeries(min(limit, maxNodeSample))
	for _, s := range samples {
		for i, lset := range s.Series {
			s.Series[i] = status.HideLabels(lset)
		}
	}
	return samples
}
