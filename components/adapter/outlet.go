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
func (o *Outlet[X]) Publish(next X, message string) {
	o.mu.Lock()
	changed := o.last == nil || !reflect.DeepEqual(next, *o.last)
	o.last = &next
	o.mu.Unlock()

	o.Set(component.Healthy, message)
	if changed {
		o.Export(next)
	}
}

// DescribeFailure returns the log message for a failed attempt, with its effect on the users of the
// value.
func (o *Outlet[X]) DescribeFailure(failure string) string {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.last == nil {
		return failure + "; the components that use it wait"
	}
	return failure + "; the last content is still used"
}

// ContentExport is the export of components that read a single string.
type ContentExport struct {
	Content alloytypes.OptionalSecret `alloy:"content,attr"`
}
