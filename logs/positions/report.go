package positions

import (
	"log/slog"
	"sync/atomic"

	"github.com/divvy-collector/divvy/base/condition"
)

// A SaveReporter reports why positions cannot be saved. It is safe for concurrent use.
type SaveReporter struct{ last atomic.Pointer[string] }

// Report reports an error of the positions in dir, and logs it if it is new. A nil err ends the report.
func (r *SaveReporter) Report(to *condition.Set, log *slog.Logger, dir string, err error) {
	if err == nil {
		r.last.Store(nil)
		to.Clear(condition.StorageFailing, dir)
		return
	}

	detail := err.Error() + "; lines will be sent again after a restart"
	to.Raise(condition.Condition{Code: condition.StorageFailing, Endpoint: dir, Detail: detail})

	if last := r.last.Swap(&detail); last == nil || *last != detail {
		log.Error("cannot save positions: lines will be sent again after a restart", "err", err)
	}
}
