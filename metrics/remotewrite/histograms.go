package remotewrite

import (
	"context"
	"net/http"
	"regexp"
	"slices"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
)

// histogramsUnsupported matches the texts of receivers that accept no native histograms at all.
// Prometheus 2 sends its text with the status 500, although no retry can succeed.
var histogramsUnsupported = regexp.MustCompile(`histograms (are |is )?(disabled|not enabled|not supported|unsupported)`)

// mayRejectAllHistograms reports whether a request that has got r could succeed without its native
// histograms. The search for single invalid series handles all other rejections.
func mayRejectAllHistograms(r response, sent wire.Record) bool {
	if sent.Histograms == 0 || r.Status < http.StatusBadRequest || storesValidPart(r, sent.Kind) {
		return false
	}

	p := matchErrorPattern(r.Text)
	hasNoReason := r.Status == http.StatusBadRequest && p.Outcome == deliver.Rejected && p.receivers == ""
	return histogramsUnsupported.MatchString(r.Text) || (hasNoReason && sent.Samples > 0)
}

// postWithoutHistograms sends the other samples of r, which has got the response first. It returns the
// response that decides about r, and reports whether only the histograms are lost.
func (e *endpoint) postWithoutHistograms(ctx context.Context, r message, first response, try deliver.Try) (response, bool) {
	if r.Samples == 0 {
		return first, true
	}

	list, _ := wire.Cut(r.Kind, r.Body) // empty after an error
	list = slices.DeleteFunc(list, func(s wire.Series) bool { return s.Counts().Histograms > 0 })
	if len(list) == 0 {
		return first, false
	}
	_, rest, err := openRecord(wire.Join(list))
	if err != nil {
		return first, false
	}

	second := e.postMessage(ctx, message{Record: rest, tenant: r.tenant}, try.Before)
	if second.Outcome() != deliver.Taken {
		return second, false
	}
	return first, true
}
