package accounting

import (
	"net/http"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

// recordCause records why n items are lost.
func (a *account) recordCause(f Failure, n int64) {
	if n <= 0 || f.Error == "" {
		return
	}

	c := condition.Cause{
		Subject: f.Subject,
		Count:   n,
		Latest:  time.Now().Round(0),
		Failure: condition.Failure{Status: f.Status, Detail: truncateText(f.Error), Example: truncateText(f.Example)},
	}

	// A parser has another error for each broken input, so a status is the better reason.
	if f.Status == 0 {
		c.Reason = a.findReason(c.Detail)
	}
	a.causes = a.causes.With(c, LossPeriod)
}

// findReason is like condition.FindReason, and cheap for a repeated error.
func (a *account) findReason(text string) string {
	for _, c := range a.causes {
		if c.Detail == text {
			return c.Reason
		}
	}
	return condition.FindReason(text)
}

// splitByCause returns a finding for each recent cause of the failures in sum.
func (a *account) splitByCause(sum Finding, now time.Time) (list []Finding) {
	causes := a.causes.ListRecent(now)
	if len(causes) == 0 { // the component counts them elsewhere
		return []Finding{sum}
	}

	for _, c := range causes {
		f := sum
		f.Endpoint = c.Subject
		f.Status = c.Status
		f.Reason = c.Detail
		f.Cause = c.Reason
		f.Example = c.Example
		f.Since = c.Since
		f.Latest = c.Latest

		if len(causes) > 1 {
			f.Count = c.Count
			f.Total = 0
			f.Span = max(now.Sub(c.Since), time.Second)
		}
		list = append(list, f)
	}
	return list
}

// The codes of gRPC for a server that cannot take a request.
const grpcResourceExhausted, grpcUnavailable = 8, 14

// IsSendersError reports whether the finding is about invalid input, which no collector would accept.
func (f Finding) IsSendersError() bool {
	isOverload := f.Status == http.StatusTooManyRequests || f.Status == grpcResourceExhausted
	isOutage := f.Status >= http.StatusInternalServerError || f.Status == grpcUnavailable
	return f.Kind == Fails && f.Status != 0 && !isOverload && !isOutage
}
