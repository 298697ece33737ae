package otel

import (
	"errors"
	"regexp"
	"time"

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

// NarrowLimit keeps a limit on some series or streams from pausing all requests, as a rate limit does.
func (r Reply) NarrowLimit() Reply {
	if !r.Throttled {
		return r
	}

	switch deliver.FindLimitScope(r.Text) {
	case deliver.StreamRateLimit:
		r.Limited = 1 // a request is not divided into streams, so any number stands for it
	case deliver.SeriesLimit:
		r.Answer = deliver.Answer{Outcome: deliver.Rejected, Code: r.Code, Text: r.Text, Failure: r.Failure}
		r.Stored = StoredValid
		r.Rejected = 1 // a lower bound, since the response names one series
	}
	return r
}

// An Extent is how much of a rejected request a receiver has stored.
type Extent uint8

// The extents.
const (
	StoredUnknown Extent = iota
	StoredNothing        // it could not decode the request, or has rolled it back
	StoredValid          // all valid items, as Loki and Mimir do
)

// A PartialError is the permanent error of an exporter that has delivered the other items of a request.
type PartialError struct {
	Err      error
	Rejected int // items
}

func (e PartialError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e PartialError) Unwrap() error { return e.Err }

// throttleText matches the errors of exporterhelper.NewThrottleRetry, whose type is not exported.
var throttleText = regexp.MustCompile(`Throttle \((\S+)\), error: `)

// FindRetryAfter returns the delay that the error of an exporter requests, or 0. Like Retry-After, it is
// at most an hour.
func FindRetryAfter(err error) time.Duration {
	match := throttleText.FindStringSubmatch(err.Error())
	if match == nil {
		return 0
	}

	delay, _ := time.ParseDuration(match[1]) // 0 if it is invalid
	return min(max(delay, 0), time.Hour)
}

// convertToReply converts the error of a component, which may be nil, to a Reply.
func convertToReply(err error) Reply {
	if err == nil {
		return Reply{}
	}

	a := deliver.Answer{
		Outcome:  deliver.Failed,
		Code:     "otlp_Unknown",
		Text:     status.HidePasswords(err.Error()),
		TimedOut: deliver.IsTimeout(err),
	}
	if !consumererror.IsPermanent(err) {
		a.RetryAfter = FindRetryAfter(err)
		a.Unheard = a.RetryAfter == 0
		return Reply{Answer: a}
	}

	a.Outcome = deliver.Rejected
	if partial, ok := errors.AsType[PartialError](err); ok {
		return Reply{Answer: a, Stored: StoredValid, Rejected: partial.Rejected}
	}
	return Reply{Answer: a}
}
