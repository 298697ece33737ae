package instrument

import (
	"fmt"
	"slices"
	"strings"

	"go.uber.org/zap/zapcore"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
)

// The messages with which the Collector's libraries log faults that they report in no other way.
const (
	SaveFailed     = "save offsets" // divvy's own operators use it too
	scrapeFailed   = "Error scraping metrics"
	operatorFailed = "Failed to process entry"

	// ExportRetried is logged while an added exporter retries, so that its queue gets no response.
	ExportRetried = "Exporting failed. Will retry the request after interval."
)

var codesByMessage = map[string]condition.Code{
	SaveFailed:                     condition.StorageFailing,
	ExportRetried:                  condition.ReceiverFailing,
	"failed during scan":           condition.InputUnreadable,
	"failed to create gzip reader": condition.InputUnreadable,

	// It is only a note, because a scraper continues with the devices that it can read.
	scrapeFailed: condition.InputInvalid,
}

// A faultRecorder is a log core that passes those faults to a ledger.
type faultRecorder struct {
	ledger  *accounting.Ledger
	recent  *condition.Set // faults that are reported if they recur
	subject string         // the file, scraper or operator of the logger
}

func newFaultRecorder(ledger *accounting.Ledger) faultRecorder {
	return faultRecorder{ledger: ledger, recent: &condition.Set{}}
}

func (faultRecorder) Enabled(l zapcore.Level) bool { return l >= zapcore.InfoLevel }
func (faultRecorder) Sync() error                  { return nil }

func (r faultRecorder) With(fields []zapcore.Field) zapcore.Core {
	for _, f := range fields {
		switch f.Key {
		case "path":
			r.subject = f.String
		case "scraper":
			r.subject = "scraper " + f.String
		case "operator_id":
			r.subject = "operator " + f.String
		}
	}
	return r
}

func (r faultRecorder) Check(e zapcore.Entry, to *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	isFault := codesByMessage[e.Message] != "" || e.Message == operatorFailed
	// Processes end while they are scraped, and the health has the errors of a kubelet.
	isExempt := r.subject == "scraper process" || strings.HasPrefix(r.subject, "scraper kubelet")
	isSevere := e.Level == zapcore.ErrorLevel || e.Message == ExportRetried
	if isSevere && isFault && !isExempt {
		return to.AddCore(e, r)
	}
	return to
}

func (r faultRecorder) Write(e zapcore.Entry, fields []zapcore.Field) error {
	cause := e.Message
	hasAction := false
	for _, f := range fields {
		hasAction = hasAction || f.Key == "action"
		if f.Type == zapcore.ErrorType {
			cause = fmt.Sprint(f.Interface)
		}
	}

	switch {
	case e.Message != operatorFailed:
		r.recordRepeated(condition.Condition{Code: codesByMessage[e.Message], Endpoint: r.subject, Detail: cause})
	case hasAction: // the preceding operator logs the error again, without this field
		r.ledger.Add(accounting.Entry{
			Step:    r.subject,
			Unit:    accounting.Items,
			Errors:  1,
			Failure: accounting.Failure{Error: "cannot process the entry", Content: cause}, // it may quote the line
		})
	}
	return nil
}

// recordRepeated reports c unless it is the first such fault within condition.EventPeriod.
func (r faultRecorder) recordRepeated(c condition.Condition) {
	isSame := func(other condition.Condition) bool { return other.Code == c.Code && other.Endpoint == c.Endpoint }
	if slices.ContainsFunc(r.recent.List(), isSame) {
		r.ledger.Conditions().Record(c)
	}
	r.recent.Record(c)
}
