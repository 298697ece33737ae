package poll

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/explain"
	"github.com/divvy-collector/divvy/fleet/tap"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// A Request is a message from one node to another. Requests and responses are JSON. A node ignores
// unknown fields, so that versions can be mixed. Each response is a type of the package that sends the
// request, unless it is qualified.
//
//	request                         response
//	{"want":"node"}                 fleet.Node
//	{"want":"part","query":…}       pagePart
//	{"want":"served"}               servedTargets
//	{"want":"list","component":…}   []status.Target
//	{"want":"past","component":…}   targetHistory
//	{"want":"events","since":…}     []fleet.Event
//	{"want":"record","since":…}     Record
//	{"want":"jobs"}                 nodeJobs
//	{"want":"brief"}                brief
//	{"want":"book","component":…}   ownerTable
//	{"want":"marks","component":…}  []mark
//	{"want":"history"}              []History
//	{"want":"outages"}              []outage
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
type Request struct {
	Want      string             `json:"want"`
	Component string             `json:"component,omitempty"`
	Key       owner.Key          `json:"key,string,omitempty"`
	Keys      []byte             `json:"keys,omitempty"` // 8 bytes each, ascending
	Query     *fleet.TargetQuery `json:"query,omitempty"`
	Logs      *fleet.LogQuery    `json:"logs,omitempty"`
	Handover  bool               `json:"handover,omitempty"` // with outages: also those that may have a new owner

	Partner string              `json:"partner,omitempty"` // with pair and book: only the targets that the two nodes share
	Dropped *fleet.DroppedQuery `json:"dropped,omitempty"`

	Balance accounting.Query   `json:"balance,omitzero"`
	Volume  volume.Query       `json:"volume,omitzero"`
	Tap     tap.Request        `json:"tap,omitzero"`
	Why     explain.Query      `json:"why,omitzero"`
	Limit   int                `json:"limit,omitempty"`
	Survey  volume.SurveyQuery `json:"survey,omitzero"`

	Candidates []volume.Candidate `json:"candidates,omitempty"` // with groups
	Recoveries []Recovery         `json:"recoveries,omitempty"` // with recovered

	BySignal bool `json:"bySignal,omitempty"` // with balance

	Since time.Time `json:"since,omitzero"` // with events and record: earlier entries may be omitted

	From    string        `json:"-"` // the requesting node; set by Serve
	Timeout time.Duration `json:"-"` // of a poll; 0: Timeout
}

// Values of request.Want.
const (
	WantNode       = "node"
	WantServed     = "served"
	WantPart       = "part"
	WantList       = "list"
	WantPast       = "past"
	WantEvents     = "events"
	WantBrief      = "brief"
	WantOwnerTable = "book"
	WantMarks      = "marks"

	WantHistory = "history"
	WantOutages = "outages"
	WantLogs    = "logs"
	WantTrial   = "trial"
	WantPair    = "pair"
	WantDropped = "dropped"
	WantBalance = "balance"
	WantVolume  = "volume"
	WantTap     = "tap"
	WantSeries  = "series"
	WantConfig  = "config"
	WantWhy     = "why"

	WantLocalLogs = "local-logs"
	WantRecovered = "recovered"
	WantFamilies  = "families"
	WantGroups    = "groups"
	WantShapes    = "shapes"
	WantSurvey    = "survey"

	WantFingerprints = "fingerprints"

	WantRecord = "record"
	WantJobs   = "jobs"
)

// A Recovery is the successful scrape that has ended an outage.
type Recovery struct {
	Component string    `json:"c"`
	Key       owner.Key `json:"k,string"`
	At        time.Time `json:"a"`
}

// ErrUnknown is the error of a handler for a Request that it does not handle.
var ErrUnknown = errors.New("unknown request")

// Serve decodes the request of a peer, and returns the encoded response of the first handler whose error
// is not ErrUnknown.
func Serve(ctx context.Context, peer string, body []byte, handlers ...func(context.Context, Request) (any, error)) ([]byte, error) {
	var req Request
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, fmt.Errorf("decode request: %w", err)
	}
	req.From = peer

	for _, handle := range handlers {
		response, err := handle(ctx, req)
		if errors.Is(err, ErrUnknown) {
			continue
		}
		if err != nil {
			return nil, err
		}
		return json.Marshal(response)
	}
	return nil, fmt.Errorf("%q is not known to this version", req.Want)
}
