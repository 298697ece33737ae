package otelcol

import (
	"net/http"
	"net/http/pprof"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/listener"
	kinds "github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/redact"
)

const defaultPprofEndpoint = "localhost:1777"

// extensionPprof returns the component type otelcol.extension.pprof.
func extensionPprof() kinds.Kind {
	return kinds.Of[pprofArguments, kinds.None]("otelcol.extension.pprof", newPprof).
		As(accounting.RoleAuxiliary).Listens()
}

// pprofArguments are the arguments of otelcol.extension.pprof.
type pprofArguments struct {
	Endpoint string `alloy:"endpoint,attr,optional" check:"host and port"`
}

// SetToDefault sets the documented defaults.
func (a *pprofArguments) SetToDefault() { *a = pprofArguments{Endpoint: defaultPprofEndpoint} }

// Validate rejects an endpoint without a port.
func (a *pprofArguments) Validate() error {
	return checkEndpointHasPort(a.Endpoint, defaultPprofEndpoint)
}

func newPprof(env kinds.Env, args pprofArguments) (kinds.Instance[pprofArguments], error) {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", redact.ServeCmdline)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)

	return newExtensionServer(env, args, func(a pprofArguments) portSettings {
		if env.IsPprofDisabled {
			return portSettings{closedBy: "divvy runs with --server.http.enable-pprof=false"}
		}
		return portSettings{endpoint: a.Endpoint, handler: listener.SiteGuard{Hosts: env.Hosts}.Wrap(mux)}
	})
}
