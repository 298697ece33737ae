package web

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/pprof"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/gzhttp"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/cluster/member"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/autoscale"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/telemetry/redact"
	"github.com/divvy-collector/divvy/try/rules"
	"github.com/divvy-collector/divvy/web/ui"
)

// Config configures a Server.
type Config struct {
	Listener *Listener
	Pipeline *pipeline.Pipeline
	Gatherer prometheus.Gatherer // served at /metrics
	Log      *slog.Logger

	// Reload reads the configuration again. Its error is shown to the client.
	Reload func() error

	ScopeNote  string // says what this fleet does not see of a larger installation
	PathPrefix string // for the UI and /api/v0/web; starts with /
	Pprof      bool   // serve /debug/pprof

	Self string                 // this node's name in View
	View *cell.Cell[owner.View] // cluster membership
	Node *member.Node           // this node in the cluster; nil: clustering is disabled

	Fleet Fleet // data source of the fleet pages and API; may be nil

	Secrets *redact.Set // masked in the pages, the API and the support bundle; may be nil

	Hosts listener.Hosts // names by which clients may address the server

	// RestrictClients gives remote clients only publicPaths unless they authenticate, and local
	// ones everything without a password. The filter of the http block then has no effect.
	RestrictClients bool

	// AnyProbeTarget makes components trust every client: see component.WithUntrustedClient.
	AnyProbeTarget bool

	// TrySnippet applies stages or OTTL statements to an input and describes the result. If it is
	// nil, Try rules accepts only relabelling rules.
	TrySnippet func(context.Context, rules.Snippet) (string, error)

	// Scale returns the number of nodes that the cluster needs, or why it is not known. It may be nil.
	Scale func() (autoscale.Result, error)

	// Release ends the quarantine of the targets with this text in their URL, and returns the URLs. It may be nil.
	Release func(text string) []string

	// PollAgents returns the status of the cluster's agents, or nil if it has none. It may be nil.
	PollAgents func(context.Context) *fleet.Agents

	// PlanState returns the response for divvy fleet plan. It may be nil.
	PlanState func(context.Context) any

	Bundle BundleConfig
}

// shutdownGrace limits how long requests in flight may delay the shutdown.
const shutdownGrace = 5 * time.Second

// A Server serves the connections of its Listener: HTTP/1.1, and HTTP/2 with and without TLS.
type Server struct {
	cfg      Config
	bundle   *bundleHandler
	http     *http.Server
	ui       *ui.UI
	peers    http.Handler  // nil: clustering is disabled
	shutdown chan struct{} // closed to end the streams
}

// New returns a Server for cfg.
func New(cfg Config) *Server {
	s := &Server{cfg: cfg, bundle: newBundleHandler(cfg), shutdown: make(chan struct{})}
	if cfg.Node != nil {
		s.peers = cfg.Node.Handler()
	}

	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)

	s.http = &http.Server{
		Handler:           supervise.LogHandlerPanics(s.rootHandler(), cfg.Log),
		Protocols:         protocols,
		ConnContext:       listener.TrackClient,
		ReadHeaderTimeout: 30 * time.Second,
		IdleTimeout:       3 * time.Minute,
		ErrorLog:          slog.NewLogLogger(cfg.Log.Handler(), slog.LevelDebug),
	}

	s.http.RegisterOnShutdown(sync.OnceFunc(func() { close(s.shutdown) }))
	return s
}

// Run serves requests until ctx is cancelled. It then closes the Listener and gives requests in
// flight a few seconds to finish. It returns an error if serving fails earlier.
func (s *Server) Run(ctx context.Context) error {
	// Both listeners share one http.Server, so authentication and routes are the
	// same for the network and for components.
	ended := make(chan error, 2)
	var serving sync.WaitGroup
	serving.Go(func() { ended <- s.http.Serve(s.cfg.Listener.public) })
	serving.Go(func() { ended <- s.http.Serve(s.cfg.Listener.memory) })

	watchCtx, stop := context.WithCancel(ctx)
	defer stop()
	serving.Go(func() { s.ui.Watch(watchCtx) })

	var failed error
	select {
	case err := <-ended:
		failed = fmt.Errorf("serve HTTP: %w", err)
	case <-ctx.Done():
	}

	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownGrace)
	defer cancel()
	if err := s.http.Shutdown(grace); err != nil {
		// Close the streams that are still open.
		failed = errors.Join(failed, s.http.Close())
	}

	stop()
	serving.Wait()
	return failed
}

// newRouter returns the handler for the paths of users. The path prefix applies only to the UI and
// its API, not to probes or the component API.
func (s *Server) newRouter() *http.ServeMux {
	mux := http.NewServeMux()
	mux.Handle("/metrics", promhttp.HandlerFor(s.cfg.Gatherer, promhttp.HandlerOpts{
		ErrorLog:          slog.NewLogLogger(s.cfg.Log.Handler(), slog.LevelError),
		ErrorHandling:     promhttp.ContinueOnError,
		EnableOpenMetrics: true,
	}))

	mux.HandleFunc(readyPath, s.serveReady)
	mux.HandleFunc("/-/healthy", s.serveHealthy)
	mux.HandleFunc("/-/reload", s.maskSecrets(s.serveReload))
	mux.HandleFunc("GET /-/support", s.bundle.serve)
	mux.HandleFunc("/api/v0/component/", s.forwardToComponent)

	if s.cfg.Pprof {
		mux.HandleFunc("/debug/pprof/", pprof.Index)
		mux.HandleFunc("/debug/pprof/cmdline", redact.ServeCmdline)
		mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
		mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
		mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	}

	s.registerUI(mux)
	return mux
}

// registerUI adds the routes below the path prefix.
func (s *Server) registerUI(mux *http.ServeMux) {
	prefix := strings.TrimSuffix(s.cfg.PathPrefix, "/")
	get := func(path string, h http.HandlerFunc) {
		mux.Handle("GET "+prefix+path, gzhttp.GzipHandler(s.maskSecrets(h)))
	}

	api := "/api/v0/web"
	get(api+"/components", s.listComponents)
	get(api+"/components/{id...}", s.showComponent)
	get(api+"/modules/{id...}", s.listModule)
	get(api+"/peers", s.listPeers)

	mux.HandleFunc("GET "+prefix+api+"/debug/{id...}", s.maskSecrets(s.showLive))
	mux.HandleFunc("GET "+prefix+api+"/graph", s.showRates)
	mux.HandleFunc("GET "+prefix+api+"/graph/{id...}", s.showRates)

	s.registerFleetAPI(mux, prefix)

	s.ui = ui.New(ui.Config{
		Pipeline: s.cfg.Pipeline,
		Fleet:    s.cfg.Fleet,
		Log:      s.cfg.Log,
		Self:     s.cfg.Self,
		Version:  s.cfg.Bundle.Build["version"],
		Prefix:   prefix,
		Notices:  func() []string { return clusterNotices(s.cfg) },

		TrySnippet:  s.cfg.TrySnippet,
		MaskSecrets: s.cfg.Secrets.Mask,
	})
	mux.Handle(prefix+"/", gzhttp.GzipHandler(s.maskSecrets(s.ui.ServeHTTP)))

	if prefix != "" {
		// Pages link to these paths, and a proxy may forward only paths below the prefix. The
		// authentication filter also applies to the path without the prefix.
		for _, path := range []string{"/metrics", "/-/support", "/api/v0/component/"} {
			mux.Handle("GET "+prefix+path, http.StripPrefix(prefix, s.authenticate(mux)))
		}
		mux.Handle("GET "+prefix, http.RedirectHandler(prefix+"/", http.StatusFound))
		mux.Handle("GET /{$}", http.RedirectHandler(prefix+"/", http.StatusFound))
	}
}

// serveReady responds with 200 if a configuration is loaded, its components are listening, and this
// node either serves its share of the cluster's work or stands aside. Otherwise it responds with
// 503. A failed reload does not affect readiness, because the previous configuration keeps running.
// Neither does a cluster with too few nodes, because nodes that start one at a time would never
// reach the minimum.
func (s *Server) serveReady(w http.ResponseWriter, _ *http.Request) {
	isReady, message := s.checkReadiness()
	if !isReady {
		http.Error(w, message, http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, message)
}

// IsReady reports whether /-/ready responds with 200.
func (s *Server) IsReady() bool {
	isReady, _ := s.checkReadiness()
	return isReady
}

func (s *Server) checkReadiness() (isReady bool, message string) {
	node := s.cfg.Node
	switch {
	case !s.cfg.Pipeline.Ready() || !s.cfg.Pipeline.HasStarted():
		return false, "divvy is not ready."
	case node != nil && !node.IsReady():
		return false, fmt.Sprintf("divvy is not ready. Its state in the cluster is %s.", node.Stage())
	}
	return true, "divvy is ready."
}

// serveReload reloads the configuration and responds with 200, or with 400 and the error. It
// rejects HEAD, which the router treats as GET, because probes and link checkers send it.
func (s *Server) serveReload(w http.ResponseWriter, r *http.Request) {
	if r.Method != http.MethodGet && r.Method != http.MethodPost {
		w.Header().Set("Allow", "GET, POST")
		http.Error(w, "use GET or POST to reload", http.StatusMethodNotAllowed)
		return
	}

	// Without Sec-Fetch-Site, an image on another site looks like an address that the user entered.
	isUnmarkedGet := r.Method == http.MethodGet && r.Header.Get("Sec-Fetch-Site") == ""
	if isUnmarkedGet && listener.IsBrowser(r) {
		http.Error(w, "a page of another site may have sent this request: use POST to reload", http.StatusForbidden)
		return
	}

	if err := s.cfg.Reload(); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	s.cfg.Pipeline.WaitForListeners(r.Context())
	fmt.Fprintln(w, "config reloaded")
}
