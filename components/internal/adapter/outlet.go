package adapter

import (
	"reflect"
	"sync"

	"github.com/grafana/alloy/syntax/alloytypes"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// An Outlet exports a value of type X when it changes, and records the outcome of the last attempt
// to fetch it.
type Outlet[X any] struct {
	component.Condition
	Export func(any) // receives each new value

	mu   sync.Mutex
	last *X // the last exported value; initially nil
}

// Publish reports the component as healthy, and exports next if it differs from the last value.
func (e *Outlet[X]) Publish(next X, message string) {
	e.mu.Lock()
	changed := e.last == nil || !reflect.DeepEqual(next, *e.last)
	e.last = &next
	e.mu.Unlock()
	e.Set(component.Healthy, message)
	if changed {
		e.Export(next)
	}
}

// ContentExport is the export of components that read a single string.
type ContentExport struct {
	Content alloytypes.OptionalSecret `alloy:"content,attr"`
}
