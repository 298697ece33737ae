// Package standard has the parts of the standard build that divvy-slim lacks, except for components.
package standard

import (
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/editors/assist"
	"github.com/divvy-collector/divvy/editors/lsp"
	"github.com/divvy-collector/divvy/exporters/connguard"
	"github.com/divvy-collector/divvy/kube/daemonset"
	"github.com/divvy-collector/divvy/kube/topology"
	"github.com/divvy-collector/divvy/otel/otlpclient"
	"github.com/divvy-collector/divvy/otel/servers"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// Variant returns the standard build with the given component types.
func Variant(kinds []component.Kind) build.Variant {
	return build.Variant{
		Kinds:          kinds,
		PeerProviders:  peerProviders(),
		ListEndpoints:  topology.ListEndpoints,
		NewZoneWatcher: newZoneWatcher,
		WatchHosts:     daemonset.WatchHosts,
		RedirectLog:    redirectKubernetesLog,
		ServeEditor:    serveEditor,
	}
}

func serveEditor(cfg build.EditorConfig) error {
	server := lsp.Config{Language: assist.NewLanguage(cfg.Language), Version: build.Current().Version, Format: cfg.Format}
	return lsp.Serve(server, cfg.In, cfg.Out)
}

// ConfigureLibraries changes the registries of libraries. They belong to the whole process, so the
// packages leave this to the program, which calls it once, before it uses any of them.
func ConfigureLibraries() {
	connguard.ReplaceDrivers()
	servers.LimitZstdWindow()
	otlpclient.RegisterGzip()

	// The Collector's Kubernetes package turns this off, which would hide the panics of watches.
	utilruntime.ReallyCrash = true
}
