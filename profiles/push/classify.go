package push

import (
	"net/http"

	"github.com/divvy-collector/divvy/deliver"
)

// ingest422Retries is how often a profile is sent that a server answers with 422 on /ingest:
// it does so while its ingesters restart, too.
const ingest422Retries = 10

// classifyReply says what a reply means, and after how many replies like it the profile
// is given up; 0: never. It is the whole policy.
//
// A status that speaks about the sender or the address, or that a gateway gives when
// nobody is behind it, says nothing about the profile. A server that fails may do so
// because of the profile.
func classifyReply(r deliver.Reply, kind uint8, e Endpoint) (o deliver.Outcome, tries int) {
	o = r.Outcome()
	switch r.Status {
	case http.StatusTooManyRequests:
		if !e.Retry429 {
			return deliver.Rejected, 0
		}
		return deliver.Failed, e.MaxRetries
	case http.StatusConflict, http.StatusRequestTimeout:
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
