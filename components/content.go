package components

import (
	"reflect"
	"sync"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// An outlet exports a value of type X when it changes, and records the outcome of the last attempt
// to fetch it.
type outlet[X any] struct {
	component.Condition
	export func(any)

	mu   sync.Mutex
	last *X // the last exported value; initially nil
}

// publish reports the component as healthy, and exports next if it differs from the last value.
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
