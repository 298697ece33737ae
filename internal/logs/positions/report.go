package positions

import (
	"github.com/divvy-collector/divvy/internal/runtime/condition"
)

// ReportSave reports why the positions in dir cannot be saved. A nil err ends the report.
func ReportSave(to *condition.Set, dir string, err error) {
	if err == nil {
		to.Clear(condition.StorageFailing, dir)
		return
	}

	detail := err.Error() + "; lines will be sent again after a restart"
	to.Raise(condition.Condition{Code: condition.StorageFailing, Endpoint: dir, Detail: detail})
}
