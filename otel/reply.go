package otel

import (
	"go.opentelemetry.io/collector/consumer/consumererror"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Reply is the result of sending an encoded request. Its Outcome is Taken, Failed, Barred,
// TooLarge or Rejected.
type Reply struct {
	deliver.Answer
	Rejected   int    // items that the receiver has dropped from an accepted request
	DropReason string // of these items, as a label value; empty: "partial_success"

	// Stored is the part of a rejected request that the receiver has kept.
	Stored Extent
}

// An Extent is how much of a rejected request a receiver has stored.
type Extent uint8

// The extents.
const (
	StoredUnknown Extent = iota
	StoredNothing        // it could not decode the request, or has rolled it back
	StoredValid          // all valid items, as Loki and Mimir do
)

// convertToReply converts the error of a component, which may be nil, to a Reply.
func convertToReply(err error) Reply {
	if err == nil {
		return Reply{}
	}

	a := deliver.Answer{
		Outcome:  deliver.Failed,
		Code:     "otlp_Unknown",
		Text:     status.HidePasswords(err.Error()),
		Unheard:  true,
		TimedOut: deliver.IsTimeout(err),
	}
	if consumererror.IsPermanent(err) {
		a.Outcome = deliver.Rejected
		a.Unheard = false
	}
	return Reply{Answer: a}
}
