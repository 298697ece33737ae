// Package remotecfg polls a server for a collector's configuration, using the protocol of Grafana
// Fleet Management (collector.v1).
//
//	register ─► poll ─► load the configuration ─► store it on disk
//	             ▲                     │
//	             └─ report the result ─┘
//
// The collector runs the remote configuration alongside its local one. If the server is unreachable
// or sends an invalid configuration, the last valid one keeps running, also after a restart.
//
// The collector reports the running remote configuration as its effective configuration, and
// unregisters when it stops. The local configuration and the values of expressions are never sent.
//
// Invariant: a configuration that failed to load is not retried until it changes, and is never
// stored.
package remotecfg

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"runtime"
	"time"

	"connectrpc.com/connect"
	collectorv1 "github.com/grafana/alloy-remote-config/api/gen/proto/go/collector/v1"
	"github.com/grafana/alloy-remote-config/api/gen/proto/go/collector/v1/collectorv1connect"

	"github.com/divvy-collector/divvy/cell"
)

// Server holds the address of a server and the identity under which the collector polls it.
type Server struct {
	URL        string
	ID         string // collector ID
	Name       string // display name; may be empty
	Attributes map[string]string
	Version    string // collector version
	Every      time.Duration
	Client     *http.Client
}

// localAttributes returns the user's attributes merged with the built-in ones.
func (s *Server) localAttributes() map[string]string {
	all := map[string]string{"collector.os": runtime.GOOS, "collector.version": s.Version}
	maps.Copy(all, s.Attributes)
	return all
}

// A Follower polls the configured server, which may be replaced at run time.
type Follower struct {
	store   Store
	load    func(text string) error // runs a configuration; "" unloads it
	log     *slog.Logger
	metrics *metrics
	server  *cell.Cell[*Server]
}

// New returns a Follower that has no server yet.
func New(store Store, load func(text string) error, log *slog.Logger) *Follower {
	return &Follower{store: store, load: load, log: log, metrics: newMetrics(), server: cell.New[*Server](nil)}
}

// Set replaces the server to poll. Nil disables remote configuration.
func (f *Follower) Set(s *Server) { f.server.Set(s) }

// Run polls the current server until ctx is done, and then unregisters the collector there.
func (f *Follower) Run(ctx context.Context) {
	defer f.unregister(context.WithoutCancel(ctx))
	for ctx.Err() == nil {
		s, replaced := f.server.Get()
		pollCtx, cancel := context.WithCancel(ctx)
		done := make(chan struct{})
		go func() {
			defer close(done)
			f.pollLoop(pollCtx, s)
		}()
		select {
		case <-ctx.Done():
		case <-replaced:
		}
		cancel()
		<-done
	}
}

const (
	pollTimeout       = 30 * time.Second
	unregisterTimeout = time.Second            // short, because it delays the shutdown
	jitter            = 100 * time.Millisecond // so that collectors do not poll all at once
)

// unregister notifies the current server, if there is one, that the collector stops.
func (f *Follower) unregister(ctx context.Context) {
	s, _ := f.server.Get()
	if s == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, unregisterTimeout)
	defer cancel()
	client := collectorv1connect.NewCollectorServiceClient(s.Client, s.URL)
	if _, err := client.UnregisterCollector(ctx, connect.NewRequest(&collectorv1.UnregisterCollectorRequest{Id: s.ID})); err != nil {
		f.log.Warn("cannot unregister from the remotecfg server", "id", s.ID, "err", err)
	}
}

// pollLoop loads the configuration stored for s, and then polls s until ctx is done.
func (f *Follower) pollLoop(ctx context.Context, s *Server) {
	if s == nil {
		if err := f.load(""); err != nil && ctx.Err() == nil {
			f.log.Error("cannot unload the configuration from the remotecfg server", "err", err)
		}
		return
	}
	c := &pollSession{Follower: f, server: s, client: collectorv1connect.NewCollectorServiceClient(s.Client, s.URL)}
	if err := c.loadStored(); err != nil && ctx.Err() == nil {
		f.log.Error("cannot load the stored configuration from the remotecfg server", "err", err)
	}
	lastErr := ""
	for ctx.Err() == nil {
		err := c.pollOnce(ctx)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil && err.Error() != lastErr:
			f.log.Error("cannot get a configuration from the remotecfg server; the previous one keeps running", "err", err)
		case err == nil && lastErr != "":
			f.log.Info("the remotecfg server is responding again")
		}
		lastErr = ""
		if err != nil {
			lastErr = err.Error()
		}
		select {
		case <-ctx.Done():
		case <-time.After(s.Every + rand.N(jitter)):
		}
	}
}

// A pollSession holds the protocol state for one server.
type pollSession struct {
	*Follower
	server     *Server
	client     collectorv1connect.CollectorServiceClient
	registered bool

	received  *storedConfig                   // the text that was received last; nil: none
	status    *collectorv1.RemoteConfigStatus // the result of loading that text
	effective *collectorv1.EffectiveConfig    // the text that runs; nil: none

	statusSent, effectiveSent bool // the server has the current value
}

// loadStored loads the text that is stored for the server. Without one it loads an empty text.
func (c *pollSession) loadStored() error {
	stored := c.store.readConfig(c.server)
	if err := c.load(stored.Content); err != nil || stored == (storedConfig{}) {
		return err
	}
	c.received = &stored
	c.metrics.lastSuccessful.Set(1)
	c.markApplied(stored.Content)
	return nil
}

// markApplied records that a text runs. The text is reported as the server sent it, so it
// contains no secret that the server does not have.
func (c *pollSession) markApplied(text string) {
	c.status = &collectorv1.RemoteConfigStatus{Status: collectorv1.RemoteConfigStatuses_RemoteConfigStatuses_APPLIED}
	c.effective = &collectorv1.EffectiveConfig{ConfigMap: &collectorv1.AgentConfigMap{
		ConfigMap: map[string]*collectorv1.AgentConfigFile{"": {Body: []byte(text), ContentType: "text/plain"}},
	}}
	c.effectiveSent = false
}

// buildRequest returns a request for the configuration, with the reports that are pending.
func (c *pollSession) buildRequest() *collectorv1.GetConfigRequest {
	r := &collectorv1.GetConfigRequest{Id: c.server.ID, LocalAttributes: c.server.localAttributes()}
	if c.received != nil {
		r.Hash = c.received.Hash
	}
	if !c.statusSent {
		r.RemoteConfigStatus = c.status
	}
	if !c.effectiveSent {
		r.EffectiveConfig = c.effective
	}
	return r
}

// pollOnce registers if necessary, requests the configuration, and loads it if it has changed.
func (c *pollSession) pollOnce(ctx context.Context) error {
	reqCtx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	s := c.server
	if !c.registered {
		_, err := c.client.RegisterCollector(reqCtx, connect.NewRequest(&collectorv1.RegisterCollectorRequest{
			Id: s.ID, Name: s.Name, LocalAttributes: s.localAttributes(),
		}))
		if err != nil {
			return fmt.Errorf("register collector %q: %w", s.ID, err)
		}
		c.registered, c.statusSent, c.effectiveSent = true, false, false
	}
	request := c.buildRequest()
	response, err := c.client.GetConfig(reqCtx, connect.NewRequest(request))
	if err != nil {
		if connect.CodeOf(err) == connect.CodeNotFound { // the server has lost the registration
			c.registered = false
		}
		return fmt.Errorf("get configuration: %w", err)
	}
	c.statusSent, c.effectiveSent = true, true
	next := storedConfig{Hash: response.Msg.Hash, Content: response.Msg.Content}
	if response.Msg.NotModified || next.Hash != "" && next.Hash == request.Hash || c.received != nil && next == *c.received {
		c.metrics.notModified.Set(1)
		return nil
	}
	c.metrics.notModified.Set(0)
	c.applyConfig(next)
	return nil
}

// applyConfig loads a text unless only its hash is new, and stores it if it runs.
func (c *pollSession) applyConfig(next storedConfig) {
	if c.received == nil || c.received.Content != next.Content {
		c.loadConfig(next)
	}
	c.received, c.statusSent = &next, false
	if c.status.Status != collectorv1.RemoteConfigStatuses_RemoteConfigStatuses_APPLIED {
		return
	}
	if err := c.store.writeConfig(c.server, next); err != nil {
		c.log.Warn("the configuration from the remotecfg server cannot be stored; the next start needs the server", "err", err)
	}
}

// loadConfig loads a text and records the result.
func (c *pollSession) loadConfig(next storedConfig) {
	err := c.load(next.Content)
	c.metrics.recordLoad(err)
	if err != nil {
		c.log.Error("the configuration from the remotecfg server is invalid; the previous one keeps running", "err", err)
		c.status = &collectorv1.RemoteConfigStatus{
			Status: collectorv1.RemoteConfigStatuses_RemoteConfigStatuses_FAILED, ErrorMessage: err.Error(),
		}
		return
	}
	c.log.Info("loaded the configuration from the remotecfg server", "hash", next.Hash, "bytes", len(next.Content))
	c.markApplied(next.Content)
}
