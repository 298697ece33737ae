package adapter

import (
	"context"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// ReportIgnoredTargets reports why a component ignores some of its targets. An empty reason ends
// the report.
func ReportIgnoredTargets(flow *live.Flow, reason string) {
	var list []condition.Condition
	if reason != "" {
		list = append(list, condition.Condition{Endpoint: "targets", Detail: reason})
	}
	flow.Ledger().Conditions().Replace(condition.InputInvalid, list)
}

// ReportUntilDone reports an input that cannot be opened and is not retried. It blocks until ctx is done.
func ReportUntilDone(ctx context.Context, flow *live.Flow, input string, err error) {
	conditions := flow.Ledger().Conditions()
	conditions.Raise(condition.Condition{Code: condition.InputUnreadable, Endpoint: input, Detail: err.Error()})
	<-ctx.Done()
	conditions.Clear(condition.InputUnreadable, input)
}
