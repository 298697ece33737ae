package report

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/coverage"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/fleet/tap"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// A request is a message from one node to another. Requests and responses are JSON. A node ignores
// unknown fields, so that versions can be mixed.
//
//	request                         response
//	{"want":"node"}                 Node
//	{"want":"part","query":…}       pagePart
//	{"want":"served"}               servedTargets
//	{"want":"list","component":…}   []status.Target
//	{"want":"past","component":…}   targetHistory
//	{"want":"events"}               []Event
//	{"want":"brief"}                brief
//	{"want":"book","component":…}   coverage.OwnerTable
//	{"want":"marks","component":…}  []coverage.Mark
//	{"want":"history"}              []History
//	{"want":"outages"}              []Outage
//	{"want":"recovered",…}          {}
//	{"want":"logs","logs":…}        LogPage
//	{"want":"trial","component":…}  status.Scrape
//	{"want":"pair","partner":…}     brief
//	{"want":"dropped","dropped":…}  Dropped
//	{"want":"balance","balance":…}  []accounting.Balance
//	the same with "bySignal":true   nodeSignals
//	{"want":"volume","volume":…}    volume.Report
//	{"want":"families","volume":…}  []volume.FamilyCount
//	{"want":"groups","volume":…}    [][]volume.GroupCount
//	{"want":"survey","survey":…}    volume.Survey
//	{"want":"shapes"}               []volume.Sample
//	{"want":"tap","tap":…}          []tap.Item
//	{"want":"series","limit":…}     []volume.Sample
//	{"want":"config"}               configdiff.Block
//	{"want":"local-logs"}           Unread
//	{"want":"fingerprints",…}       []duplicates.Set
//	{"want":"why","why":…}          explain.Report
type request struct {
	Want      string    `json:"want"`
	Component string    `json:"component,omitempty"`
	Key       owner.Key `json:"key,string,omitempty"`
	Keys      []byte    `json:"keys,omitempty"` // 8 bytes each, ascending
	Query     *Query    `json:"query,omitempty"`
	Logs      *LogQuery `json:"logs,omitempty"`
	Handover  bool      `json:"handover,omitempty"` // with outages: see listHandover

	Partner string        `json:"partner,omitempty"` // with pair and table: see pairs.go
	Dropped *DroppedQuery `json:"dropped,omitempty"`

	Balance accounting.Query   `json:"balance,omitzero"`
	Volume  volume.Query       `json:"volume,omitzero"`
	Tap     tap.Request        `json:"tap,omitzero"`
	Why     explain.Query      `json:"why,omitzero"`
	Limit   int                `json:"limit,omitempty"`
	Survey  volume.SurveyQuery `json:"survey,omitzero"`

	Candidates []volume.Candidate `json:"candidates,omitempty"` // with groups
	Recoveries []recovery         `json:"recoveries,omitempty"` // with recovered

	BySignal bool `json:"bySignal,omitempty"` // with balance

	timeout time.Duration // of a poll; 0: requestTimeout
}

// Values of request.Want.
const (
	wantNode       = "node"
	wantServed     = "served"
	wantPart       = "part"
	wantList       = "list"
	wantPast       = "past"
	wantEvents     = "events"
	wantBrief      = "brief"
	wantOwnerTable = "book"
	wantMarks      = "marks"

	wantHistory = "history"
	wantOutages = "outages"
	wantLogs    = "logs"
	wantTrial   = "trial"
	wantPair    = "pair"
	wantDropped = "dropped"
	wantBalance = "balance"
	wantVolume  = "volume"
	wantTap     = "tap"
	wantSeries  = "series"
	wantConfig  = "config"
	wantWhy     = "why"

	wantLocalLogs = "local-logs"
	wantRecovered = "recovered"
	wantFamilies  = "families"
	wantGroups    = "groups"
	wantShapes    = "shapes"
	wantSurvey    = "survey"

	wantFingerprints = "fingerprints"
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
	var req request
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, fmt.Errorf("decode request: %w", err)
	}

	if req.Want == wantOutages && !req.Handover {
		r.outageExchange.readers.add(peer, r.cfg.Now())
	}

	response, err := r.handleRequest(ctx, req)
	if err != nil {
		return nil, err
	}
	return json.Marshal(response)
}

// handleRequest returns the response to req.
func (r *Reporter) handleRequest(ctx context.Context, req request) (any, error) {
	switch req.Want {
	case wantNode:
		return r.Node(), nil
	case wantServed:
		return r.local.listServed(), nil
	case wantPart:
		if req.Query == nil {
			return nil, errors.New("a part needs a query")
		}
		m, err := req.Query.compile()
		if err != nil {
			return nil, err
		}
		return r.pager.loadPagePart(m), nil
	case wantList:
		return r.local.listTargets(req.Component), nil
	case wantPast:
		return r.readTargetHistory(req), nil
	case wantEvents:
		return r.listLocalEvents(), nil
	case wantHistory:
		return r.listLocalHistories(), nil
	case wantOutages:
		if req.Handover {
			return r.outageExchange.listHandover(), nil
		}
		r.local.loadSummary() // updates the outages
		return r.outages.listOwned(), nil
	case wantRecovered:
		r.outages.endOutages(req.Recoveries)
		return struct{}{}, nil
	case wantLogs:
		if req.Logs == nil {
			return nil, errors.New("a list of logs needs a query")
		}
		return r.logs.buildLocalPage(*req.Logs), nil
	case wantTrial:
		return r.trials.tryHere(ctx, req), nil
	case wantWhy:
		return r.followHere(ctx, req.Why), nil
	case wantBrief:
		return r.briefs.buildBrief(), nil
	case wantOwnerTable:
		return r.local.buildLatestOwnerTable(req.Component, req.Partner), nil
	case wantPair:
		return r.local.describePair(req.Partner), nil
	case wantDropped:
		return r.findDropped(*cmp.Or(req.Dropped, &DroppedQuery{})), nil
	case wantBalance:
		if req.BySignal {
			return r.sumLocalSignals(req.Balance), nil
		}
		return r.listBalances(req.Balance), nil
	case wantTap:
		return r.pollTapHere(req.Tap)
	case wantFingerprints:
		return r.duplicates.sampleSets(req.Limit), nil
	case wantConfig:
		return r.configDiffs.readConfigText(), nil
	case wantLocalLogs:
		return r.logs.listLocalLogs(), nil
	case wantMarks:
		wanted, err := coverage.DecodeKeys(req.Keys)
		if err != nil {
			return nil, err
		}
		return r.local.listMarks(req.Component, wanted), nil
	}
	return r.handleVolumeRequest(req)
}

// handleVolumeRequest is handleRequest for the requests about the data that this node sends.
func (r *Reporter) handleVolumeRequest(req request) (any, error) {
	switch req.Want {
	case wantVolume:
		return r.volume.measureVolume(req.Volume), nil
	case wantFamilies:
		return r.volume.countFamilies(req.Volume), nil
	case wantGroups:
		return r.volume.countGroups(req.Volume, req.Candidates), nil
	case wantSurvey:
		return r.volume.surveySeries(req.Survey), nil
	case wantShapes:
		return r.volume.sampleShapes(), nil
	case wantSeries:
		return r.volume.sampleSeries(req.Limit), nil
	}
	return nil, fmt.Errorf("%q is not known to this version", req.Want)
}
