package components

import (
	"reflect"
	"sync"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// An outlet exports a value of type X when it is news, and remembers how the
// last attempt to get it went.
type outlet[X any] struct {
	component.Condition
	export func(any)

	mu   sync.Mutex
	last *X // what was exported last; nil at first
}

// publish exports next if it differs from the last.
func (e *outlet[X]) publish(next X, message string) {
	e.mu.Lock()
	changed := e.last == nil || !reflect.DeepEqual(next, *e.last)
	e.last = &next
	e.mu.Unlock()
	e.Set(component.Healthy, message)
	if changed {
		e.export(next)
	}
}
