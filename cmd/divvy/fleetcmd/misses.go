package fleetcmd

import (
	"fmt"

	"github.com/divvy-collector/divvy/base/accounting"
)

// formatMisses returns a suffix for the name of a step, or "" if all its items match. Only a step
// without any match shows 100 %.
func formatMisses(r accounting.Rates) string {
	if r.Misses == 0 || r.In() == 0 {
		return ""
	}

	percent := int(100 * (r.Misses / r.In()))
	if percent == 0 {
		return ", misses <1 %"
	}
	return fmt.Sprintf(", misses %d %%", percent)
}
