package accounting

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/condition"
)

// This file reports a fault as a condition once it has been seen twice in a row, so that a
// single transient error does not reach the status.

// pollInterval is long enough for related changes to arrive, such as an object and its Secret.
const pollInterval = 3 * time.Second

// PollFaults calls list periodically until ctx is done, and makes the lasting faults the only conditions
// with the code in the ledger of ctx. list returns the details by endpoint. onNew is called for each
// new or changed condition, and may be nil.
func PollFaults(ctx context.Context, code condition.Code, list func() map[string]string, onNew func(condition.Condition)) {
	set := FromContext(ctx).Conditions()
	defer set.Replace(code, nil)

	var previous, reported map[string]string
	for ctx.Err() == nil {
		current := list()
		repeated := IntersectFaults(previous, current)
		conditions := ConvertFaults(repeated)
		set.Replace(code, conditions)

		for _, c := range conditions {
			if onNew != nil && reported[c.Endpoint] != c.Detail {
				onNew(c)
			}
		}

		previous = current
		reported = repeated
		backoff.Sleep(ctx, pollInterval)
	}
}

// IntersectFaults returns the current details of the endpoints that have failed in both checks.
func IntersectFaults(previous, current map[string]string) map[string]string {
	both := maps.Clone(current)
	maps.DeleteFunc(both, func(endpoint, _ string) bool { return previous[endpoint] == "" })
	return both
}

// ConvertFaults returns conditions for Set.Replace. They are sorted, so that all nodes keep the same ones
// if there are too many.
func ConvertFaults(details map[string]string) (list []condition.Condition) {
	for _, endpoint := range slices.Sorted(maps.Keys(details)) {
		list = append(list, condition.Condition{Endpoint: endpoint, Detail: details[endpoint]})
	}
	return list
}

// An Operation reports the failures of a repeated action. It is not safe for concurrent use.
type Operation struct {
	Conditions *condition.Set // may be nil
	Code       condition.Code
	Endpoint   string
	Effect     string // of a failure; it follows the error

	hasFailed bool
}

// Observe records the result of an attempt. A nil err ends the condition.
func (o *Operation) Observe(err error) {
	switch {
	case err == nil:
		o.Conditions.Clear(o.Code, o.Endpoint)
	case o.hasFailed:
		o.Conditions.Raise(condition.Condition{Code: o.Code, Endpoint: o.Endpoint, Detail: err.Error() + "; " + o.Effect})
	}
	o.hasFailed = err != nil
}
