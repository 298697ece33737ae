package coverage

import (
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/fleet/targets"
)

// A brief holds the hashes of a node's targets, View and configuration. Peers poll it periodically
// to detect differences.
type brief struct {
	Digests []fleet.Digest `json:"digests"`
	View    string         `json:"view"`   // hash of the current and announced ownership
	Config  string         `json:"config"` // hash of the configuration

	Overview   overview `json:"overview"`
	HasOutages bool     `json:"has_outages,omitempty"`
}

// A briefExchange builds this node's brief and collects the briefs of its peers. Only Run collects.
type briefExchange struct {
	cfg    *Config
	poller *poll.Poller
	local  *targets.Local

	overview   *cell.Cell[overview] // from the last collection
	cache      briefCache           // belongs to Run
	peersAreUp atomic.Bool          // the last briefs have ruled out failing targets

	surveyedAt   time.Time        // when all briefs were last requested; belongs to Run
	standInUntil syncs.AtomicTime // see findCheck
}

// buildBrief returns this node's brief.
func (e *briefExchange) buildBrief() brief {
	b := brief{
		View:       targets.HashView(e.cfg.View.Load(), e.cfg.Now()),
		Overview:   e.overview.Load(),
		HasOutages: e.local.HasOutages(),
		Digests:    e.local.ListDigests(),
	}
	if e.cfg.ConfigHash != nil {
		b.Config = e.cfg.ConfigHash()
	}
	return b
}
