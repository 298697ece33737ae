// Package web is the HTTP server of a collector. It serves metrics, readiness and health, profiles,
// a support bundle, the state of every component, and the components' own handlers.
//
// A Listener accepts connections from the network and from components of the same process (Dial).
// It holds the settings of the http block, which a reload may replace while connections are open:
// whether new connections use TLS, and which paths require authentication. A Server routes the
// requests.
//
//	network ──► Listener ─ TLS? ─┐
//	                             ├─► other site? ─┬─► authenticate ─► routes ─► snapshots
//	components ──► Dial (memory) ┘                └─► cluster
//
// The Server only reads snapshots of the pipeline, except that /-/reload calls Config.Reload.
//
// Invariant: no response from this package contains a secret of the configuration. Values of secret
// types are hidden when they are encoded. The support bundle also contains sources, flags and the
// environment, and redacts these separately (see sourceRedactor).
//
// Invariant: a new route is closed to the pages of other sites and, with Config.RestrictClients, to
// anonymous remote clients. access.go lists the exceptions.
//
// Invariant: Apply replaces all settings of the Listener or none.
package web
