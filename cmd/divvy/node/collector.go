package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cmd/divvy/build"
	"github.com/divvy-collector/divvy/cmd/divvy/configfile"
	"github.com/divvy-collector/divvy/fleet/hosts"
	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/cleanup"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/remotecfg"
	"github.com/divvy-collector/divvy/web"
)

// A Collector is one divvy instance: a pipeline of components, its HTTP server and its storage
// path. Load may be called by any goroutine at any time between Open and Close; Run is called once.
type Collector struct {
	cfg      Config
	path     string               // of the configuration: a file or a directory
	log      *slog.Logger         // root logger; writes to output
	output   *logOutput           // settings of the logging block
	registry *prometheus.Registry // not global, so that a process can hold several Collectors
	started  time.Time
	procs    procsTuner

	lock     *storageLock // may hold no lock if the path is not writable
	listener *web.Listener
	server   *web.Server
	reporter *report.Reporter // serves the fleet API

	pipeline  *pipeline.Pipeline
	inventory *inventory
	loader    *configLoader
	cluster   *clusterMember
	sweeper   *cleanup.Sweeper
	hosts     *hosts.Tracker // nil: the release has no DaemonSet
}

// Open validates cfg, locks the storage path and binds the HTTP address. No component exists and no
// request is served before Load and Run. Logs go to stderr.
func Open(cfg Config, path string, stderr io.Writer) (*Collector, error) {
	cfg.Cluster.applyDefaults()
	cfg.resolveStoragePath()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}

	output := newLogOutput(stderr)
	c := &Collector{
		cfg:       cfg,
		path:      path,
		log:       output.Logger(),
		output:    output,
		registry:  prometheus.NewRegistry(),
		started:   time.Now(),
		inventory: &inventory{},
		hosts:     cfg.newHostTracker(),
	}
	if err := c.acquireResources(); err != nil {
		output.stopBuffering() // no logging block will be applied
		return nil, err
	}

	c.registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		build.Current().NewMetric(),
		web.Resources(),
	)

	view := c.cluster.view()
	c.buildPipeline(view)
	c.buildFleetParts()
	c.server = c.newServer(view)
	return c, nil
}

// acquireResources locks the storage path, binds the HTTP address and opens the cluster node. On
// error it releases them.
func (c *Collector) acquireResources() (err error) {
	c.lock, err = lockStorage(c.cfg.StoragePath, c.cfg.StorageRequired, c.log)
	if err != nil {
		return err
	}

	c.listener, err = web.Listen(c.cfg.HTTP.ListenAddr, c.cfg.HTTP.MemoryAddr)
	if err != nil {
		return errors.Join(err, c.lock.Close())
	}

	c.cluster = &clusterMember{
		cfg:              &c.cfg.Cluster,
		variant:          c.cfg.Variant,
		log:              c.log,
		registry:         c.registry,
		inventory:        c.inventory,
		shutdownDeadline: c.cfg.ShutdownDeadline,
		leaving:          make(chan struct{}),
	}
	if err := c.cluster.openNode(c.listener, c.cfg.StoragePath); err != nil {
		return errors.Join(err, c.Close())
	}
	return nil
}

// buildPipeline creates the pipeline and its loader without starting them. The listener must already
// exist, because components dial it.
func (c *Collector) buildPipeline(view *cell.Cell[owner.View]) {
	c.loader = &configLoader{
		cfg:      &c.cfg,
		path:     c.path,
		log:      c.log,
		output:   c.output,
		listener: c.listener,
		onLoad:   c.cluster.publishConfigHash,
	}
	c.loader.remote = remotecfg.New(c.cfg.remoteStore(), c.loader.loadRemote, c.log)
	c.cluster.remote = c.loader.remote
	c.registry.MustRegister(c.loader.remote)

	c.cluster.quarantine = c.openQuarantine()
	env := component.Env{
		Log:        c.log,
		Dir:        c.cfg.StoragePath,
		Registry:   c.registry,
		Self:       c.cfg.Cluster.Node.Name,
		View:       view,
		Lease:      c.cluster.lease(),
		Quarantine: c.cluster.quarantine,
		Dial:       c.dial,
		MemoryAddr: c.cfg.HTTP.MemoryAddr,
		Gatherer:   addAlloyNames(c.registry),
		Drain:      c.cfg.drainTimeout(),
		Reaches:    c.cluster.reachesFunc(),
		Host:       c.cluster.hostFunc(),
		Sharing:    c.cluster.newSharing(),

		MinInterval:     c.cluster.intervals.loadMin,
		HandOverTimeout: c.cfg.ShutdownDeadline / 10 * 8,
		Leaving:         c.cluster.leaving,
		OrderTimeout:    c.cfg.Cluster.OrderTimeout,
		IsReady:         func() bool { return c.server.IsReady() }, // the server is created later
		IsPprofDisabled: !c.cfg.HTTP.Pprof,
		Hosts:           c.cfg.HTTP.loadHosts(),
	}
	if node := c.cluster.node; node != nil {
		env.SendUpdate = node.SendUpdate
		env.IsOverloaded = node.IsOverloaded
		env.ListStarved = node.ListStarved
	}

	blocks := newConfigBlocks(
		c.output.Apply, c.listener.Apply, c.applyLiveDebugging, warnAboutTracing(c.log), c.loader.applyRemote)
	c.cluster.budget = NewMemoryBudget()
	kinds := c.cfg.Variant.Kinds
	c.sweeper = c.newSweeper(kinds)
	c.pipeline = pipeline.New(pipeline.Config{
		Kinds:            kinds,
		Omitted:          c.cfg.Files.ListOmitted(),
		Blocks:           blocks,
		Level:            c.cfg.Stability,
		Env:              env,
		Memory:           c.cluster.budget,
		Secrets:          c.output.secrets,
		SendMessage:      c.cluster.sendMessageFunc(),
		HandOver:         c.cluster.shareBacklogs(),
		Ask:              c.cluster.connectComponents(),
		Path:             configfile.Dir(c.path),
		ClusterName:      c.cfg.Cluster.Node.Cluster,
		ShutdownDeadline: c.cfg.ShutdownDeadline,
	})

	// The pipeline has callbacks into these parts, so they exist before it. They are not used
	// before Load or Run.
	c.inventory.pipeline = c.pipeline
	c.loader.pipeline = c.pipeline
}

// buildFleetParts creates the reporter, and the parts of the cluster member that need the pipeline.
// Each uses the ones before it.
func (c *Collector) buildFleetParts() {
	c.cluster.topology = c.cluster.newTopology()
	c.cluster.adviser = c.cluster.newAdviser(c.loader.configHash)
	c.cluster.scale = c.cluster.newScaleMonitor()
	c.reporter = c.newReporter()
	c.cluster.monitor = c.cluster.newMonitor(c.reporter, c.loader.configHash)
}

// newServer returns the HTTP server, which accepts from the listener once it runs.
func (c *Collector) newServer(view *cell.Cell[owner.View]) *web.Server {
	return web.New(web.Config{
		Listener:   c.listener,
		Pipeline:   c.pipeline,
		Gatherer:   addAlloyNames(c.registry),
		Log:        c.log,
		Reload:     c.reload,
		PathPrefix: c.cfg.HTTP.PathPrefix,
		ScopeNote:  os.Getenv("DIVVY_SCOPE_NOTE"),
		Pprof:      c.cfg.HTTP.Pprof,
		Self:       c.cfg.Cluster.Node.Name,
		View:       view,
		Node:       c.cluster.node,
		Fleet:      c.reporter,
		Secrets:    c.output.secrets,

		Scale:          c.cluster.loadScale,
		Release:        c.cluster.quarantine.Release,
		PollAgents:     c.pollAgents,
		PlanState:      func(ctx context.Context) any { return c.describeState(ctx) },
		TrySnippet:     new(snippetRunner).run,
		AnyProbeTarget: c.cfg.HTTP.AnyProbeTarget,

		Hosts:           c.cfg.HTTP.loadHosts(),
		RestrictClients: c.cfg.HTTP.RestrictClients,

		Bundle: web.BundleConfig{
			Refused: c.cfg.HTTP.BundleRefused,
			Build:   build.Current().BundleFields(),
			Flags:   c.cfg.flagValues(),
			Types:   c.cfg.Files.SecretTypes,
			Sources: c.loader.loadedSources,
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

// Addr returns host:port of the HTTP server.
func (c *Collector) Addr() string { return c.listener.Addr() }

// Load reads and applies the configuration. If it is invalid, Load returns a human-readable error
// and keeps the running configuration.
func (c *Collector) Load() error { return c.loader.load(c.loader.readSnapshot) }

// reload is Load with a log of the result.
func (c *Collector) reload() error { return c.reloadFrom(c.loader.readSnapshot) }

// reloadSnapshot is reload for files that have been read already.
func (c *Collector) reloadSnapshot(s configfile.Snapshot) error {
	return c.reloadFrom(func() configfile.Snapshot { return s })
}

// reloadFrom loads the files that read returns, and logs the result.
func (c *Collector) reloadFrom(read func() configfile.Snapshot) error {
	c.procs.useAll()

	if err := c.loader.load(read); err != nil {
		c.log.Error("configuration not reloaded; the previous one keeps running", "path", c.path,
			"err", string(web.HidePasswords([]byte(configfile.FormatOneLine(err)))))
		return c.cfg.Files.RedactLoadError(err)
	}

	c.sweeper.NoteReload()
	c.log.Info("configuration reloaded", "path", c.path)
	return nil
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

	c.removeHistory()
	c.restoreRecord()

	var background, workers sync.WaitGroup
	background.Go(func() { c.pipeline.RecordBalances(gossip) })
	background.Go(func() { c.cluster.quarantine.Run(gossip) })
	background.Go(func() { c.cluster.followCredentials(gossip) })
	background.Go(func() { watchCPULimit(ctx, &c.cluster.cpuFaults) })
	if m := c.cluster; m.node != nil {
		background.Go(func() { m.node.Run(gossip) })
		background.Go(func() { m.adviser.Run(gossip) })
		background.Go(func() { m.scale.Run(ctx) })
		background.Go(func() { m.monitor.Run(ctx) })
		background.Go(func() { m.topology.Run(work) })
		background.Go(func() { m.publishSharing(ctx) })
		background.Go(func() { m.intervals.run(work, c.inventory.listTargetSummaries) })
	}
	background.Go(func() { c.reporter.Run(gossip) })
	background.Go(func() { c.sweeper.Run(ctx) })
	background.Go(func() { c.watchHosts(ctx) })

	workers.Go(func() {
		c.cluster.joinAndLeave(ctx)
		stopWork()
	})
	workers.Go(func() { c.output.forwarder.Run(work) })
	workers.Go(func() { c.writeCheckpoints(work) })
	workers.Go(func() { c.reporter.KeepHistory(work) })
	workers.Go(func() { c.loader.remote.Run(ctx) })

	c.log.Info("divvy is running", "addr", c.Addr(), "path", c.path)
	err := c.pipeline.Run(work)
	workers.Wait()
	c.saveHistory()

	stopGossip()
	background.Wait()
	err = errors.Join(err, c.cluster.closeNode())

	stopServing()
	err = errors.Join(err, <-served)
	c.log.Info("divvy has stopped")
	return err
}

// Close releases the resources that Open acquired. Run, if it was called, must have returned.
func (c *Collector) Close() error {
	err := c.listener.Close()
	if err != nil {
		err = fmt.Errorf("close listener: %w", err)
	}
	return errors.Join(c.cluster.closeNode(), err, c.lock.Close())
}
