package runner

import (
	"cmp"
	"errors"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/component/componentstatus"
	"go.opentelemetry.io/collector/pipeline"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/otel"
)

// An instanceHost gives a component its extensions, sockets and memory, and receives its status.
type instanceHost struct {
	otel.Demander // of its output

	extensions map[component.ID]component.Component
	onStatus   func(error) // receives the component's error, or nil when it is healthy
	sockets    *listener.Sockets
	memory     *memory.Account
}

// MemoryAccount implements memory.Provider.
func (h instanceHost) MemoryAccount() *memory.Account { return h.memory }

// Sockets implements servers.Host.
func (h instanceHost) Sockets() *listener.Sockets { return h.sockets }

// GetExtensions returns the extensions that the configuration names.
func (h instanceHost) GetExtensions() map[component.ID]component.Component { return h.extensions }

// GetExporters returns no exporters. The receiver k8s_cluster does not start without this method.
func (instanceHost) GetExporters() map[pipeline.Signal]map[component.ID]component.Component {
	return nil
}

// Report receives a change of the component's status.
func (h instanceHost) Report(e *componentstatus.Event) {
	switch {
	case componentstatus.StatusIsError(e.Status()):
		h.onStatus(cmp.Or(e.Err(), errors.New(e.Status().String())))
	case e.Status() == componentstatus.StatusOK:
		h.onStatus(nil)
	}
}
