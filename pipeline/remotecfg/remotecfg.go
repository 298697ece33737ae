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
// Invariant: a configuration that failed to load is never stored. It is loaded again at each poll,
// because the cause may be on this machine.
package remotecfg

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"runtime"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	collectorv1 "github.com/grafana/alloy-remote-config/api/gen/proto/go/collector/v1"
	"github.com/grafana/alloy-remote-config/api/gen/proto/go/collector/v1/collectorv1connect"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/condition"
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
	faults  condition.Set

	isRunning atomic.Bool
	hasPolled atomic.Bool // with any result
}

// New returns a Follower that has no server yet.
func New(store Store, load func(text string) error, log *slog.Logger) *Follower {
	return &Follower{store: store, load: load, log: log, metrics: newMetrics(), server: cell.New[*Server](nil)}
}

// Set replaces the server to poll. Nil disables remote configuration.
func (f *Follower) Set(s *Server) { f.server.Set(s) }

// IsRunning reports whether a configuration from the server runs, even an empty or a stored one.
func (f *Follower) IsRunning() bool { return f.isRunning.Load() }

// IsPending reports whether there is a server whose configuration does not run yet. A stored one may be out of
// date, so it counts only after the first poll.
func (f *Follower) IsPending() bool {
	isSettled := f.IsRunning() && f.hasPolled.Load()
	return f.server.Load() != nil && !isSettled
}

// Conditions returns the reasons why the server's configuration may not be the one that runs.
func (f *Follower) Conditions() []condition.Condition { return f.faults.List() }

// The endpoints of conditions.
const (
	serverName = "the remotecfg server"
	configName = "the configuration from the remotecfg server"
)

// setFault reports why the configuration cannot be loaded or stored. A nil err ends the report.
func (f *Follower) setFault(code condition.Code, err error) {
	if err == nil {
		f.faults.Clear(code, configName)
		return
	}
	f.faults.Raise(condition.Condition{Code: code, Endpoint: configName, Detail: err.Error()})
}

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
	request := connect.NewRequest(&collectorv1.UnregisterCollectorRequest{Id: s.ID})
	if _, err := client.UnregisterCollector(ctx, request); err != nil {
		f.log.Warn("cannot unregister from the remotecfg server", "id", s.ID, "err", err)
	}
}

// pollLoop loads the configuration stored for s, and then polls s until ctx is done.
func (f *Follower) pollLoop(ctx context.Context, s *Server) {
	f.isRunning.Store(false)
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

	polling := accounting.Operation{
		Conditions: &f.faults,
		Code:       condition.InputUnreadable,
		Endpoint:   serverName,
		Effect:     "the running components stay as they are",
	}
	defer f.faults.Replace(condition.InputUnreadable, nil)
	defer f.faults.Replace(condition.StorageFailing, nil)

	lastErr := ""
	for ctx.Err() == nil {
		err := c.pollOnce(ctx)
		if err != nil && ctx.Err() == nil {
			c.retryFailed()
		}
		f.hasPolled.Store(true)

		switch {
		case ctx.Err() != nil:
			return
		case err != nil && err.Error() != lastErr:
			f.log.Error("cannot get a configuration from the remotecfg server; the running components stay as they are",
				"err", err)
		case err == nil && lastErr != "":
			f.log.Info("the remotecfg server is responding again")
		}

		polling.Observe(err)
		if err != nil && c.effective == nil { // no configuration runs, so the first failure counts
			f.faults.Raise(condition.Condition{Code: condition.InputUnreadable, Endpoint: serverName, Detail: err.Error()})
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
func (p *pollSession) loadStored() error {
	stored := p.store.readConfig(p.server)
	err := p.load(stored.Content)
	if stored == (storedConfig{}) {
		return err
	}

	p.received = &stored
	if err != nil {
		return err
	}

	p.metrics.lastSuccessful.Set(1)
	p.markApplied(stored.Content)
	return nil
}

// markApplied records that a text runs. The text is reported as the server sent it, so it
// contains no secret that the server does not have.
func (p *pollSession) markApplied(text string) {
	p.status = &collectorv1.RemoteConfigStatus{Status: collectorv1.RemoteConfigStatuses_RemoteConfigStatuses_APPLIED}
	p.effective = &collectorv1.EffectiveConfig{ConfigMap: &collectorv1.AgentConfigMap{
		ConfigMap: map[string]*collectorv1.AgentConfigFile{"": {Body: []byte(text), ContentType: "text/plain"}},
	}}
	p.effectiveSent = false
	p.isRunning.Store(true)
}

// buildRequest returns a request for the configuration, with the reports that are pending.
func (p *pollSession) buildRequest() *collectorv1.GetConfigRequest {
	r := &collectorv1.GetConfigRequest{Id: p.server.ID, LocalAttributes: p.server.localAttributes()}
	if p.received != nil {
		r.Hash = p.received.Hash
	}
	if !p.statusSent {
		r.RemoteConfigStatus = p.status
	}
	if !p.effectiveSent {
		r.EffectiveConfig = p.effective
	}
	return r
}

// pollOnce registers if necessary, requests the configuration, and loads it if it has changed.
func (p *pollSession) pollOnce(ctx context.Context) error {
	reqCtx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()

	s := p.server
	if !p.registered {
		_, err := p.client.RegisterCollector(reqCtx, connect.NewRequest(&collectorv1.RegisterCollectorRequest{
			Id:              s.ID,
			Name:            s.Name,
			LocalAttributes: s.localAttributes(),
		}))
		if err != nil {
			return fmt.Errorf("register collector %q: %w", s.ID, err)
		}
		p.registered = true
		p.statusSent = false
		p.effectiveSent = false
	}

	request := p.buildRequest()
	response, err := p.client.GetConfig(reqCtx, connect.NewRequest(request))
	if err != nil {
		if connect.CodeOf(err) == connect.CodeNotFound { // the server has lost the registration
			p.registered = false
		}
		return fmt.Errorf("get configuration: %w", err)
	}
	p.statusSent = true
	p.effectiveSent = true

	next := storedConfig{Hash: response.Msg.Hash, Content: response.Msg.Content}
	hasSameHash := next.Hash != "" && next.Hash == request.Hash
	hasSameContent := p.received != nil && next == *p.received
	if response.Msg.NotModified || hasSameHash || hasSameContent {
		p.metrics.notModified.Set(1)
		p.retryFailed()
		return nil
	}

	p.metrics.notModified.Set(0)
	p.applyConfig(next)
	return nil
}

// isApplied reports whether the text that was received last runs.
func (p *pollSession) isApplied() bool {
	return p.status.GetStatus() == collectorv1.RemoteConfigStatuses_RemoteConfigStatuses_APPLIED
}

// retryFailed loads the last text again if it has failed.
func (p *pollSession) retryFailed() {
	if p.received == nil || p.isApplied() {
		return
	}

	wasSent := p.statusSent
	failure := p.status.GetErrorMessage()
	p.applyConfig(*p.received)

	isUnchanged := !p.isApplied() && p.status.ErrorMessage == failure
	p.statusSent = wasSent && isUnchanged
}

// applyConfig loads a text unless it runs already, and stores it if it runs.
func (p *pollSession) applyConfig(next storedConfig) {
	if !p.isApplied() || p.received.Content != next.Content {
		p.loadConfig(next)
	}
	p.received = &next
	p.statusSent = false

	if !p.isApplied() {
		return
	}

	err := p.store.writeConfig(p.server, next)
	p.setFault(condition.StorageFailing, err)
	if err != nil {
		p.log.Warn("the configuration from the remotecfg server cannot be stored; the next start needs the server",
			"err", err)
	}
}

// loadConfig loads a text and records the result.
func (p *pollSession) loadConfig(next storedConfig) {
	err := p.load(next.Content)
	p.metrics.recordLoad(err)
	p.setFault(condition.InputUnreadable, err)
	if err != nil {
		if err.Error() != p.status.GetErrorMessage() {
			p.log.Error("the configuration from the remotecfg server is invalid; the running components stay as they are",
				"err", err)
		}

		p.status = &collectorv1.RemoteConfigStatus{
			Status:       collectorv1.RemoteConfigStatuses_RemoteConfigStatuses_FAILED,
			ErrorMessage: err.Error(),
		}
		return
	}

	p.log.Info("loaded the configuration from the remotecfg server", "hash", next.Hash, "bytes", len(next.Content))
	p.markApplied(next.Content)
}
