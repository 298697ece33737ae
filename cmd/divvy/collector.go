package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/fleet/balance/advice"
	"github.com/divvy-collector/divvy/fleet/member"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/internal/fleet/aside"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/remotecfg"
	"github.com/divvy-collector/divvy/web"
)

// A Collector is one divvy instance: a pipeline of components, its HTTP server and its storage
// path. Load may be called by any goroutine at any time between Open and Close; Run is called once.
type Collector struct {
	cfg           Config
	path          string       // of the configuration: a file or a directory
	log           *slog.Logger // root logger; writes to output
	output        *logOutput   // settings of the logging block
	lock          *storageLock // may hold no lock if the path is not writable
	listener      *web.Listener
	pipeline      *pipeline.Pipeline
	server        *web.Server
	registry      *prometheus.Registry // not global, so that a process can hold several Collectors
	node          *member.Node         // nil without a cluster
	closeNodeOnce sync.Once
	leaving       chan struct{}    // closed when the node begins to leave
	reporter      *report.Reporter // serves the fleet API
	adviser       *advice.Adviser  // balances the load; nil without a cluster
	monitor       *aside.Monitor   // makes the node stand aside; nil without a cluster
	topology      *zoneWatcher     // finds zones; nil without a cluster
	started       time.Time
	loads         loadStatus
	usage         usageMeter
	procs         procsTuner

	intervals intervalCache

	remote *remotecfg.Follower // polls the remotecfg server

	mu         sync.Mutex        // guards the fields below and serialises loads
	sources    map[string][]byte // files of the running configuration
	remoteText string            // running configuration from the remotecfg server
}

// Open validates cfg, locks the storage path and binds the HTTP address. No component exists and no
// request is served before Load and Run. Logs go to stderr.
func Open(cfg Config, path string, stderr io.Writer) (*Collector, error) {
	cfg.Cluster.applyDefaults()
	cfg.resolveStoragePath()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	c := &Collector{cfg: cfg, path: path, output: newLogOutput(stderr), registry: prometheus.NewRegistry(), started: time.Now()}
	c.log = c.output.Logger()
	var err error
	if c.lock, err = lockStorage(cfg.StoragePath, cfg.StorageRequired, c.log); err != nil {
		c.output.stopBuffering()
		return nil, err
	}
	if c.listener, err = web.Listen(cfg.HTTP.ListenAddr, cfg.HTTP.MemoryAddr); err != nil {
		c.output.stopBuffering()
		return nil, errors.Join(err, c.lock.Close())
	}
	if err = c.openNode(); err != nil {
		c.output.stopBuffering()
		return nil, errors.Join(err, c.Close())
	}
	c.buildPipelineAndServer()
	return c, nil
}

// buildPipelineAndServer creates and connects the pipeline and the server without starting them.
// The listener must already exist, because components dial it and the server accepts from it.
func (c *Collector) buildPipelineAndServer() {
	c.registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		currentBuild().newMetric(),
		web.Resources(),
	)
	self, view := c.cfg.Cluster.Node.Name, c.view()
	c.remote = remotecfg.New(c.cfg.remoteStore(), c.loadRemote, c.log)
	c.registry.MustRegister(c.remote)
	c.leaving = make(chan struct{})
	kinds, blocks := components.All(), newConfigBlocks(c.output.Apply, c.listener.Apply, c.applyLiveDebugging, warnAboutTracing(c.log), c.applyRemote)
	c.pipeline = pipeline.New(pipeline.Config{
		Kinds:  kinds,
		Blocks: blocks,
		Level:  c.cfg.Stability,
		Env: component.Env{
			Log:        c.log,
			Dir:        c.cfg.StoragePath,
			Registry:   c.registry,
			Self:       self,
			View:       view,
			Lease:      c.lease(),
			Dial:       c.dial,
			MemoryAddr: c.cfg.HTTP.MemoryAddr,
			Gatherer:   addAlloyNames(c.registry),
			Drain:      c.cfg.drainTimeout(),
			Reaches:    c.reachesFunc(),
			Host:       c.hostFunc(),
			Sharing:    c.newSharing(),

			MinInterval:     c.intervals.loadMin,
			HandOverTimeout: c.cfg.ShutdownDeadline / 10 * 8,
			Leaving:         c.leaving,
			OrderTimeout:    c.cfg.Cluster.OrderTimeout,
		},
		Memory:           newMemoryBudget(),
		Secrets:          c.output.secrets,
		SendMessage:      c.sendMessageFunc(),
		HandOver:         c.shareBacklogs(),
		Path:             configDir(c.path),
		ClusterName:      c.cfg.Cluster.Node.Cluster,
		ShutdownDeadline: c.cfg.ShutdownDeadline,
	})
	c.topology = c.newTopology()
	c.adviser = c.newAdviser()
	c.reporter = c.newReporter()
	c.monitor = c.newMonitor()
	c.server = web.New(web.Config{
		Listener:   c.listener,
		Pipeline:   c.pipeline,
		Gatherer:   addAlloyNames(c.registry),
		Log:        c.log,
		Reload:     c.reload,
		PathPrefix: c.cfg.HTTP.PathPrefix,
		Pprof:      c.cfg.HTTP.Pprof,
		Self:       self,
		View:       view,
		Node:       c.node,
		Fleet:      c.reporter,
		Secrets:    c.output.secrets,

		PlanState:      func(ctx context.Context) any { return c.describeState(ctx) },
		TrySnippet:     new(snippetRunner).run,
		AnyProbeTarget: c.cfg.HTTP.AnyProbeTarget,

		Bundle: web.BundleConfig{
			Refused: c.cfg.HTTP.BundleRefused,
			Build:   currentBuild().bundleFields(),
			Flags:   c.cfg.flagValues(),
			Types:   secretTypes,
			Sources: c.loadedSources,
			TeeLog:  c.output.Tee,
		},
	})
}

// dial connects components to the network, and to this collector.
func (c *Collector) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	if (component.Env{MemoryAddr: c.cfg.HTTP.MemoryAddr}).IsMemoryAddr(addr) {
		addr = c.cfg.HTTP.MemoryAddr
	}
	return c.listener.Dial(ctx, network, addr)
}

// applyLiveDebugging applies the livedebugging block.
func (c *Collector) applyLiveDebugging(a LiveDebuggingArguments) error {
	c.pipeline.ShowLive(a.Enabled)
	return nil
}

// maxDrainTimeout limits drainTimeout. Undelivered data stays on disk and is delivered after the
// next start, so waiting longer for an unresponsive receiver would only delay a restart.
const maxDrainTimeout = 30 * time.Second

// drainTimeout returns how long components may deliver queued data at shutdown. It leaves them part
// of the shutdown deadline to report undelivered data.
func (c *Config) drainTimeout() time.Duration { return min(c.ShutdownDeadline/10*9, maxDrainTimeout) }

// configDir returns the directory of the configuration at path.
func configDir(path string) string {
	if stat, err := os.Stat(path); err == nil && stat.IsDir() {
		return path
	}
	return filepath.Dir(path)
}

// Addr returns host:port of the HTTP server.
func (c *Collector) Addr() string { return c.listener.Addr() }

// Load reads and applies the configuration. If it is invalid, Load returns a human-readable error
// and keeps the running configuration.
func (c *Collector) Load() (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer func() { c.loads.recordLoad(time.Now(), err) }()
	sources, from, err := c.cfg.readConfig(c.path)
	if err != nil {
		c.output.flushWarnings()
		if extractDiagnostics(err) != nil {
			return renderedError{err: err, text: renderErrors(nil, err)}
		}
		return err
	}
	if from != nil {
		for _, n := range from.Notes {
			c.log.Warn("the configuration was converted with a difference", "line", n.Line, "difference", n.Text)
		}
	}
	if err := c.loadWithRemote(sources); err != nil {
		err = from.mapErrorPositions(err)
		c.output.flushWarnings()
		return renderedError{err: err, text: string(c.output.secrets.Mask([]byte(renderErrors(sources, err)))) + formatDocHints(sources, err)}
	}
	c.sources = sources
	c.publishConfigHash(sources)
	for _, r := range pipeline.ComponentsAs[component.Renewer](c.pipeline) {
		r.Renew()
	}
	// An http block that has not changed is not applied again, but the files that
	// it names may have: certificates are renewed in place.
	if err := c.listener.Refresh(); err != nil {
		return fmt.Errorf("renew the http block's TLS; the rest was loaded, and the previous certificate stays in use: %w", err)
	}
	return nil
}

// A renderedError is a configuration error whose text quotes the offending lines.
type renderedError struct {
	err  error
	text string
}

// Error returns the text.
func (e renderedError) Error() string { return e.text }

// Unwrap returns the original error.
func (e renderedError) Unwrap() error { return e.err }

// reload calls Load and logs the result.
func (c *Collector) reload() error {
	c.procs.useAll()
	err := c.Load()
	if err != nil {
		c.log.Error("configuration not reloaded; the previous one keeps running", "path", c.path,
			"err", string(web.HidePasswords([]byte(formatOneLine(err)))))
		return c.redactLoadError(err)
	}
	c.log.Info("configuration reloaded", "path", c.path)
	return nil
}

// redactLoadError masks the secrets in the configuration lines that err quotes, so that it can be
// returned to any client that requests a reload.
func (c *Collector) redactLoadError(err error) error {
	var problems *pipeline.Problems
	if !errors.As(err, &problems) {
		return err
	}
	shown := *problems
	shown.Sources = web.Veil(secretTypes(), problems.Sources)
	return renderedError{err: &shown, text: string(web.HidePasswords([]byte(renderErrors(nil, &shown))))}
}

// loadedSources returns the files of the running configuration.
func (c *Collector) loadedSources() map[string][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.sources)
}

// Run serves HTTP and runs the components until ctx is cancelled. Then peers take over, the
// components stop and drain their queues, the node leaves the cluster, and the server stops. If Run
// ends early, the error gives the cause.
//
// Each part keeps running until the previous one has stopped:
//
//	ctx ─► joinAndLeave ─► pipeline ─► gossip ─► server
func (c *Collector) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	work, stopWork := context.WithCancel(context.WithoutCancel(ctx))
	defer stopWork()
	gossip, stopGossip := context.WithCancel(context.WithoutCancel(ctx))
	defer stopGossip()
	// The server outlives the components: they may scrape it.
	serve, stopServing := context.WithCancel(context.WithoutCancel(ctx))
	defer stopServing()
	// If the server fails, stop the collector rather than leave it running unreachable.
	served := make(chan error, 1)
	go func() {
		served <- c.server.Run(serve)
		cancel()
	}()
	var background, workers sync.WaitGroup
	background.Go(func() { c.pipeline.RecordBalances(gossip) })
	if c.node != nil {
		background.Go(func() { c.node.Run(gossip) })
		background.Go(func() { c.adviser.Run(gossip) })
		background.Go(func() { c.monitor.Run(ctx) })
		background.Go(func() { c.topology.Run(work) })
		background.Go(func() { c.publishSharing(ctx) })
		background.Go(func() { c.intervals.run(work, c.listCensuses) })
	}
	background.Go(func() { c.reporter.Run(gossip) })
	workers.Go(func() {
		c.joinAndLeave(ctx)
		stopWork()
	})
	workers.Go(func() { c.output.forwarder.Run(work) })
	workers.Go(func() { c.remote.Run(ctx) })
	c.log.Info("divvy is running", "addr", c.Addr(), "path", c.path)
	err := c.pipeline.Run(work)
	workers.Wait()
	stopGossip()
	background.Wait()
	err = errors.Join(err, c.closeNode())
	stopServing()
	err = errors.Join(err, <-served)
	c.log.Info("divvy has stopped")
	return err
}

// closeNode closes the cluster node, if there is one. It is idempotent.
func (c *Collector) closeNode() (err error) {
	c.closeNodeOnce.Do(func() {
		if c.node == nil {
			return
		}
		if err = c.node.Close(); err != nil {
			err = fmt.Errorf("close node: %w", err)
		}
	})
	return err
}

// Close releases the resources that Open acquired. Run, if it was called, must have returned.
func (c *Collector) Close() error {
	err := c.listener.Close()
	if err != nil {
		err = fmt.Errorf("close listener: %w", err)
	}
	return errors.Join(c.closeNode(), err, c.lock.Close())
}
