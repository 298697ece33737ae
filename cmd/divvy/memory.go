package main

import (
	"runtime/debug"

	"github.com/divvy-collector/divvy/internal/runtime/memory"
)

// newMemoryBudget returns a budget that follows the soft limit of the runtime, which GOMEMLIMIT or
// limitMemory has set.
func newMemoryBudget() *memory.Budget {
	limit := debug.SetMemoryLimit(-1)
	if limit <= 0 || limit >= memory.Unlimited {
		return memory.NewBudget(memory.Config{Limit: memory.Unlimited})
	}
	return memory.NewBudget(memory.Config{Limit: limit, Soft: true})
}
