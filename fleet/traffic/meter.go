package traffic

import (
	"context"
	"iter"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/duplicates"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// Config holds the data sources of a Meter. Its functions are like those of fleet.Env.
type Config struct {
	fleet.Env

	Balances     func(accounting.Query) []accounting.Balance // the item counts of the components
	Abandoned    func() []status.AbandonedQueue              // as in fleet.Node
	Targets      func() []status.Target                      // of all components
	AddVolume    func(b *volume.Builder, component string)   // of that component, or of all
	SampleSeries func(limit int) []volume.Sample             // of the active series

	// Snapshots yields the active series of that component, or of all, with the component's ID.
	Snapshots func(component string) iter.Seq2[string, volume.Snapshot]

	// Fingerprints returns the sets of the unshared targets of all components.
	Fingerprints func() []duplicates.Set

	// IsRelay reports whether a component sends its items to the nodes of this cluster.
	IsRelay func(component string) bool

	// History is the result of EncodeHistory or EncodeCheckpoint in the previous process of this node.
	History []byte
}

// A Meter measures the data that passes through all nodes. It is safe for concurrent use.
type Meter struct {
	cfg         *Config
	poller      *poll.Poller
	historyView func() owner.View

	volume     *localVolume
	proposer   *proposer
	duplicates *DuplicateFinder

	started time.Time
	earlier savedHistory // of the previous process
	copies  copyStore
	signals poll.Cached[Signals]
}

// NewMeter returns a Meter. historyView returns a View that includes past members.
func NewMeter(cfg Config, poller *poll.Poller, historyView func() owner.View) *Meter {
	cfg.Env = cfg.WithDefaults()
	now := cfg.Now()
	m := &Meter{
		cfg:         &cfg,
		poller:      poller,
		historyView: historyView,
		volume:      &localVolume{cfg: &cfg},
		duplicates:  &DuplicateFinder{cfg: &cfg, poller: poller},
		started:     now,
		earlier:     decodeHistory(cfg.History, now),
	}

	m.proposer = &proposer{meter: m.volume, poller: poller}
	m.copies.copies = keepLatestCopies(m.earlier.Copies, now)
	return m
}

// PreviousConfig returns the hash of the configuration that Config.History records, or "".
func (m *Meter) PreviousConfig() string { return m.earlier.Config }

// Duplicates returns the part of m that finds the series that several nodes send.
func (m *Meter) Duplicates() *DuplicateFinder { return m.duplicates }

// Answer returns the response to a request of a peer's Meter, or poll.ErrUnknown for any other.
func (m *Meter) Answer(_ context.Context, req poll.Request) (any, error) {
	switch req.Want {
	case poll.WantBalance:
		if req.BySignal {
			return m.sumLocalSignals(req.Balance), nil
		}
		return m.listBalances(req.Balance), nil
	case poll.WantFingerprints:
		return m.duplicates.sampleSets(req.Limit), nil
	case poll.WantVolume:
		return m.volume.measureVolume(req.Volume), nil
	case poll.WantFamilies:
		return m.volume.countFamilies(req.Volume), nil
	case poll.WantGroups:
		return m.volume.countGroups(req.Volume, req.Candidates), nil
	case poll.WantSurvey:
		return m.volume.surveySeries(req.Survey), nil
	case poll.WantShapes:
		return m.volume.sampleShapes(), nil
	case poll.WantSeries:
		return m.volume.sampleSeries(req.Limit), nil
	}
	return nil, poll.ErrUnknown
}
