package scrape

import (
	"slices"
	"testing"
)

// The tasks of one target run in order, regardless of goroutine scheduling.
func TestTasksOfTargetRunInOrder(t *testing.T) {
	var p Pool
	var tg target
	var order []int
	p.mu.Lock()
	for i := range 200 {
		p.tasks.enqueueLocked(&tg, func() { order = append(order, i) })
	}
	p.mu.Unlock()
	p.tasks.Wait()
	if len(order) != 200 || !slices.IsSorted(order) {
		t.Errorf("done in the order %v", order)
	}
}
