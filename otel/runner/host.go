package runner

import (
	"cmp"
	"errors"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/component/componentstatus"
	"go.opentelemetry.io/collector/pipeline"

	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
)

// A Host gives a component its extensions, sockets and memory, and receives its status.
type Host struct {
	Extensions map[component.ID]component.Component
	OnStatus   func(error) // receives the component's error, or nil when it is healthy
	Listeners  *listener.Sockets
	Memory     *memory.Account
}

// MemoryAccount implements memory.Provider.
func (h Host) MemoryAccount() *memory.Account { return h.Memory }

// Sockets implements servers.Host.
func (h Host) Sockets() *listener.Sockets { return h.Listeners }

// GetExtensions returns the extensions that the configuration names.
func (h Host) GetExtensions() map[component.ID]component.Component { return h.Extensions }

// GetExporters returns no exporters. The receiver k8s_cluster does not start without this method.
func (Host) GetExporters() map[pipeline.Signal]map[component.ID]component.Component { return nil }

// Report receives a change of the component's status.
func (h Host) Report(e *componentstatus.Event) {
	switch {
	case componentstatus.StatusIsError(e.Status()):
		h.OnStatus(cmp.Or(e.Err(), errors.New(e.Status().String())))
	case e.Status() == componentstatus.StatusOK:
		h.OnStatus(nil)
	}
}
