package tail

import (
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry"
)

// reportLoss reports that lines of the file at path are not read.
func reportLoss(to *condition.Set, path, reason string) {
	to.Record(condition.Condition{Code: condition.InputLost, Endpoint: telemetry.Text(path), Detail: reason})
}

// reportSuspectedLoss reports a skipped file whose lines may have been read under another name, or
// may belong to another log.
func reportSuspectedLoss(to *condition.Set, path, reason string) {
	to.Record(condition.Condition{Code: condition.InputInvalid, Endpoint: telemetry.Text(path), Detail: reason})
}
