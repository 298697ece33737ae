package report

import (
	"context"
	"errors"

	"github.com/divvy-collector/divvy/fleet/poll"
)

// Answer handles a peer's request and returns the encoded response. See Config.Ask.
func (r *Reporter) Answer(ctx context.Context, peer string, body []byte) ([]byte, error) {
	return poll.Serve(ctx, peer, body, r.handleRequest, r.Finder.Answer, r.monitor.Answer, r.handleVolumeRequest)
}

// handleRequest returns the response to a request that no part handles.
func (r *Reporter) handleRequest(ctx context.Context, req poll.Request) (any, error) {
	switch req.Want {
	case poll.WantNode:
		return r.Node(), nil
	case poll.WantEvents:
		return r.listLocalEvents(), nil
	case poll.WantHistory:
		return r.listLocalHistories(), nil
	case poll.WantLogs:
		if req.Logs == nil {
			return nil, errors.New("a list of logs needs a query")
		}
		return r.logs.buildLocalPage(*req.Logs), nil
	case poll.WantWhy:
		return r.followHere(ctx, req.Why), nil
	case poll.WantBalance:
		if req.BySignal {
			return r.sumLocalSignals(req.Balance), nil
		}
		return r.listBalances(req.Balance), nil
	case poll.WantTap:
		return r.pollTapHere(req.Tap)
	case poll.WantFingerprints:
		return r.duplicates.sampleSets(req.Limit), nil
	case poll.WantLocalLogs:
		return r.logs.listLocalLogs(), nil
	}
	return nil, poll.ErrUnknown
}

// handleVolumeRequest is handleRequest for the requests about the data that this node sends.
func (r *Reporter) handleVolumeRequest(_ context.Context, req poll.Request) (any, error) {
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
	return nil, poll.ErrUnknown
}
