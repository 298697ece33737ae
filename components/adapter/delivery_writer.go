package adapter

import (
	"time"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// A ConfigurableEngine is a DeliveryEngine whose configuration has the type C.
type ConfigurableEngine[C any] interface {
	DeliveryEngine

	// Update replaces the configuration. On error, the engine is unchanged.
	Update(C) error
}

// A Writer is the instance of a component whose arguments, of type A, translate into the
// configuration C of its engine.
type Writer[A, C any] struct {
	Delivery
	update func(A) error
}

// NewWriter returns the Writer of an engine. items is the unit of the data, such as "lines".
func NewWriter[A, C any](
	env component.Env, items string, engine ConfigurableEngine[C], buildConfig func(*A, component.Env) C,
) Writer[A, C] {
	return Writer[A, C]{
		DeliveryEngine: engine,
		ID:             env.ID,
		Items:          items,
		update:         func(a A) error { return engine.Update(buildConfig(&a, env)) },
	}
}

// Update replaces the endpoints. Unchanged endpoints keep running.
func (w Writer[A, C]) Update(a A) error { return w.update(a) }

// EndpointInfo is the debug information of one endpoint. An adapter converts it to a struct with the
// same fields, whose tags name the unit of its data.
type EndpointInfo struct {
	Name          string
	URL           string
	Sent          int64
	Pending       int64
	PendingBytes  int64
	OldestPending time.Time
	Dropped       map[string]int64 // by reason
	FailingSince  time.Time
	LastError     string
}

// DescribeEndpoints returns the debug information of each endpoint.
func (w Writer[A, C]) DescribeEndpoints() (list []EndpointInfo) {
	for _, s := range w.Status() {
		list = append(list, EndpointInfo{
			Name:          s.Name,
			URL:           s.URL,
			Sent:          s.Sent,
			Pending:       s.Backlog,
			PendingBytes:  s.Bytes,
			OldestPending: s.Oldest,
			Dropped:       s.Dropped,
			FailingSince:  s.FailingSince,
			LastError:     s.LastError,
		})
	}
	return list
}
