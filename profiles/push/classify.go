package push

import (
	"net/http"

	"github.com/divvy-collector/divvy/deliver"
)

// ingest422Retries is the minimum number of retries after status 422 from /ingest, which a server
// also returns while its ingesters restart.
const ingest422Retries = 10

// classifyReply returns the outcome of a reply, and the number of such replies after which the
// profile is dropped (0: never). It is the entire retry policy.
//
// A rate limit, a timeout, and a status about the sender or the address or from a gateway without a
// backend, are unrelated to the profile. Other server errors may be caused by the profile.
func classifyReply(r deliver.Reply, kind uint8, e Endpoint) (o deliver.Outcome, tries int) {
	o = r.Outcome()
	if r.Status/100 == 4 && deliver.FindLimitScope(r.Text) == deliver.SeriesLimit {
		return deliver.Rejected, 0
	}

	switch r.Status {
	case http.StatusTooManyRequests:
		if !e.Retry429 {
			return deliver.Rejected, 0
		}
		return deliver.Failed, 0
	case http.StatusConflict:
		return deliver.Failed, e.MaxRetries
	case http.StatusUnprocessableEntity:
		if kind == kindIngest {
			return deliver.Failed, max(e.MaxRetries, ingest422Retries)
		}
	case http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return deliver.Failed, 0
	}

	switch {
	case r.Err != nil:
		return o, 0
	case o == deliver.Refused, o == deliver.TooLarge:
		return deliver.Rejected, 0 // a request has one profile
	case r.Status/100 == 5:
		return o, e.MaxRetries
	}
	return o, 0
}
