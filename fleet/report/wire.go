package report

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/coverage"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// servedTargets lists the targets that a node owns or has scraped recently, with the digests of all
// its targets.
type servedTargets struct {
	Digests []fleet.Digest `json:"digests"`
	Targets []servedTarget `json:"targets"`
}

// A servedTarget is a target that a node owns or has scraped recently.
type servedTarget struct {
	Set    int           `json:"s"` // index into Digests
	Key    owner.Key     `json:"k"`
	Owned  bool          `json:"o,omitempty"`
	Health string        `json:"h,omitempty"`
	Slot   int64         `json:"t,omitempty"` // Unix ns, like At
	At     int64         `json:"a,omitempty"`
	Took   time.Duration `json:"d,omitempty"`
	Counts [3]int        `json:"c"` // bytes, samples, kept
	Err    string        `json:"e,omitempty"`
	Since  int64         `json:"u,omitempty"` // Unix ns; start of the outage
}

// lastScrape decodes the fields that describe the last scrape.
func (s *servedTarget) lastScrape() status.Scrape {
	out := status.Scrape{Duration: s.Took, Bytes: s.Counts[0], Samples: s.Counts[1], Kept: s.Counts[2], Err: s.Err}
	if s.At != 0 {
		out.Slot = time.Unix(0, s.Slot)
		out.At = time.Unix(0, s.At)
	}
	return out
}

// setLastScrape encodes the health and the last scrape of row.
func (s *servedTarget) setLastScrape(row *targetRow) {
	s.Health = row.Health
	s.Took = row.Duration
	s.Counts = [3]int{row.Bytes, row.Samples, row.Kept}
	s.Err = row.Err

	if !row.At.IsZero() {
		s.Slot = row.Slot.UnixNano()
		s.At = row.At.UnixNano()
	}
	if !row.downSince.IsZero() {
		s.Since = row.downSince.UnixNano()
	}
}

// listServed returns the targets that this node owns or has scraped recently.
func (l *localTargets) listServed() servedTargets {
	inv := l.loadInventory()
	view := l.cfg.View.Load()
	now := l.cfg.Now()
	outages := l.outages.snapshot()

	out := servedTargets{Digests: inv.digests(), Targets: []servedTarget{}}
	for i := range inv.sets {
		for j := range inv.sets[i].targets {
			t := &inv.sets[i].targets[j]
			s := servedTarget{Set: i, Key: t.Key, Owned: isOwnedBy(t, view, l.cfg.Self, now)}
			if !s.Owned && !wasScrapedRecently(t, now) {
				continue
			}

			row := targetRow{Target: *t}
			outages.applyTo(&row)
			s.setLastScrape(&row)
			out.Targets = append(out.Targets, s)
		}
	}
	return out
}

// Answer handles a peer's request and returns the encoded response. See Config.Ask.
func (r *Reporter) Answer(ctx context.Context, peer string, body []byte) ([]byte, error) {
	var req poll.Request
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, fmt.Errorf("decode request: %w", err)
	}

	if req.Want == poll.WantOutages && !req.Handover {
		r.outageExchange.readers.add(peer, r.cfg.Now())
	}

	response, err := r.handleRequest(ctx, req)
	if err != nil {
		return nil, err
	}
	return json.Marshal(response)
}

// handleRequest returns the response to req.
func (r *Reporter) handleRequest(ctx context.Context, req poll.Request) (any, error) {
	switch req.Want {
	case poll.WantNode:
		return r.Node(), nil
	case poll.WantServed:
		return r.local.listServed(), nil
	case poll.WantPart:
		if req.Query == nil {
			return nil, errors.New("a part needs a query")
		}
		m, err := compileQuery(*req.Query)
		if err != nil {
			return nil, err
		}
		return r.pager.loadPagePart(m), nil
	case poll.WantList:
		return r.local.listTargets(req.Component), nil
	case poll.WantPast:
		return r.readTargetHistory(req), nil
	case poll.WantEvents:
		return r.listLocalEvents(), nil
	case poll.WantHistory:
		return r.listLocalHistories(), nil
	case poll.WantOutages:
		if req.Handover {
			return r.outageExchange.listHandover(), nil
		}
		r.local.loadSummary() // updates the outages
		return r.outages.listOwned(), nil
	case poll.WantRecovered:
		r.outages.endOutages(req.Recoveries)
		return struct{}{}, nil
	case poll.WantLogs:
		if req.Logs == nil {
			return nil, errors.New("a list of logs needs a query")
		}
		return r.logs.buildLocalPage(*req.Logs), nil
	case poll.WantTrial:
		return r.trials.tryHere(ctx, req), nil
	case poll.WantWhy:
		return r.followHere(ctx, req.Why), nil
	case poll.WantBrief:
		return r.briefs.buildBrief(), nil
	case poll.WantOwnerTable:
		return r.local.buildLatestOwnerTable(req.Component, req.Partner), nil
	case poll.WantPair:
		return r.local.describePair(req.Partner), nil
	case poll.WantDropped:
		return r.findDropped(*cmp.Or(req.Dropped, &fleet.DroppedQuery{})), nil
	case poll.WantBalance:
		if req.BySignal {
			return r.sumLocalSignals(req.Balance), nil
		}
		return r.listBalances(req.Balance), nil
	case poll.WantTap:
		return r.pollTapHere(req.Tap)
	case poll.WantFingerprints:
		return r.duplicates.sampleSets(req.Limit), nil
	case poll.WantConfig:
		return r.configDiffs.readConfigText(), nil
	case poll.WantLocalLogs:
		return r.logs.listLocalLogs(), nil
	case poll.WantMarks:
		wanted, err := coverage.DecodeKeys(req.Keys)
		if err != nil {
			return nil, err
		}
		return r.local.listMarks(req.Component, wanted), nil
	}
	return r.handleVolumeRequest(req)
}

// handleVolumeRequest is handleRequest for the requests about the data that this node sends.
func (r *Reporter) handleVolumeRequest(req poll.Request) (any, error) {
	switch req.Want {
	case poll.WantVolume:
		return r.volume.measureVolume(req.Volume), nil
	case poll.WantFamilies:
		return r.volume.countFamilies(req.Volume), nil
	case poll.WantGroups:
		return r.volume.countGroups(req.Volume, req.Candidates), nil
	case poll.WantSurvey:
		return r.volume.surveySeries(req.Survey), nil
	case poll.WantShapes:
		return r.volume.sampleShapes(), nil
	case poll.WantSeries:
		return r.volume.sampleSeries(req.Limit), nil
	}
	return nil, fmt.Errorf("%q is not known to this version", req.Want)
}
