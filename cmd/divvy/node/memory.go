package node

import (
	"runtime/debug"

	"github.com/divvy-collector/divvy/base/memory"
)

// NewMemoryBudget returns a budget that follows the soft limit of the runtime, which GOMEMLIMIT or
// LimitMemory has set.
func NewMemoryBudget() *memory.Budget {
	limit := debug.SetMemoryLimit(-1)
	if limit <= 0 || limit >= memory.Unlimited {
		return memory.NewBudget(memory.Config{Limit: memory.Unlimited})
	}
	return memory.NewBudget(memory.Config{Limit: limit, Soft: true})
}
