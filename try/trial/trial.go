package trial

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"google.golang.org/grpc/test/bufconn"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/try/compare"
)

const (
	// A user waits for the start and the end, which normally take less than a second.
	startTimeout = 15 * time.Second
	drainTimeout = 15 * time.Second
	pollInterval = 50 * time.Millisecond

	connectionBytes = 32 << 10 // the buffer of io.Copy
	componentPrefix = "/api/v0/component/"
)

// A trial is a running pipeline without side effects.
type trial struct {
	sources  map[string][]byte
	start    time.Time
	output   *output
	listener *bufconn.Listener
	pipeline *pipeline.Pipeline

	stop func() // drains the writers and deletes the storage; may be called again
}

func startTrial(cfg Config, out *output) (*trial, error) {
	dir, err := os.MkdirTemp("", "divvy-compare-")
	if err != nil {
		return nil, fmt.Errorf("create temporary storage: %w; set TMPDIR to a writable directory", err)
	}

	t := &trial{sources: cfg.Sources, start: time.Now(), output: out, listener: bufconn.Listen(connectionBytes)}
	registry := prometheus.NewRegistry()
	t.pipeline = t.newPipeline(cfg.Pipeline, dir, registry)
	if err := t.pipeline.Load(cfg.Sources); err != nil {
		_ = os.RemoveAll(dir)
		return nil, err
	}

	mux := http.NewServeMux()
	mux.Handle("/metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	mux.HandleFunc(componentPrefix, t.serveComponent)
	mux.Handle(outputPath, out)
	server := &http.Server{Handler: mux}

	ctx, cancel := context.WithCancel(context.Background())
	var group supervise.Parallel
	group.Go(func() { _ = server.Serve(t.listener) })
	group.Go(func() {
		_ = t.pipeline.Run(ctx) // a component that does not stop ends with the process
		_ = server.Close()
	})

	t.stop = sync.OnceFunc(func() {
		out.prepareStop()
		cancel()
		group.Wait()
		_ = os.RemoveAll(dir)
	})
	return t, nil
}

func (t *trial) newPipeline(cfg pipeline.Config, dir string, registry *prometheus.Registry) *pipeline.Pipeline {
	cfg.Kinds = slices.Clone(cfg.Kinds)
	for i, k := range cfg.Kinds {
		cfg.Kinds[i] = t.substituteKind(k)
	}

	cfg.ShutdownDeadline = 2 * drainTimeout
	cfg.Env.Drain = drainTimeout
	cfg.Env.Dir = dir
	cfg.Env.Registry = registry
	cfg.Env.Gatherer = registry
	cfg.Env.View = cell.New(owner.Alone(cfg.Env.Self))
	cfg.Env.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
		if cfg.Env.IsMemoryAddr(addr) {
			return t.dialMemory(ctx, network, addr)
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}
	return pipeline.New(cfg)
}

func (t *trial) dialMemory(ctx context.Context, _, _ string) (net.Conn, error) {
	return t.listener.DialContext(ctx)
}

// serveComponent passes a scrape to an exporter, whose ID may contain slashes.
func (t *trial) serveComponent(w http.ResponseWriter, r *http.Request) {
	parts := strings.Split(strings.TrimPrefix(r.URL.Path, componentPrefix), "/")
	for i := range parts {
		id := strings.Join(parts[:i+1], "/")
		if h := t.pipeline.Handler(id); h != nil {
			http.StripPrefix(componentPrefix+id, h).ServeHTTP(w, r)
			return
		}
	}
	http.NotFound(w, r)
}

// awaitValues waits for remote secrets and modules, without which the writers may not exist yet.
func (t *trial) awaitValues(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()

	isWaiting := func(s pipeline.ComponentState) bool { return s.Arguments == nil }
	for backoff.Sleep(ctx, pollInterval) {
		if !slices.ContainsFunc(t.pipeline.Components(), isWaiting) {
			return
		}
	}
}

// listEndpoints returns the current endpoints of the writers of these signals.
func (t *trial) listEndpoints(data ...string) (list []endpoint) {
	for _, s := range t.pipeline.Components() {
		if k := t.pipeline.FindKind(s.ID); isRecorded(k) && slices.Contains(data, k.Data) && s.Arguments != nil {
			list = append(list, describeEndpoints(s.ID, k.Data, s.Arguments)...)
		}
	}
	return list
}

// listOmissions returns the stand-ins, and the endpoints that are not recorded.
func (t *trial) listOmissions() []compare.Omission {
	list := []compare.Omission{}
	for _, s := range t.pipeline.ComponentsAs[*standIn]() {
		list = append(list, s.omission)
	}

	for _, e := range t.listEndpoints(live.Metrics, live.Logs) {
		reason := "another endpoint is compared; choose with --endpoint"
		if t.output.choices[e.data] == nil {
			reason = "no query URL is given for its signal"
		}
		if !t.output.isChosen(e) {
			list = append(list, compare.Omission{Component: e.writer, Reason: reason, Data: "the data for " + e.url.String()})
		}
	}

	slices.SortStableFunc(list, func(a, b compare.Omission) int { return cmp.Compare(a.Component, b.Component) })
	return list
}

// listFaults describes the components that are not healthy.
func (t *trial) listFaults() (notes []string) {
	for _, s := range t.pipeline.Components() {
		if s.Health.State != component.Healthy {
			notes = append(notes, fmt.Sprintf("%s is not healthy in the trial: %s", s.ID, s.Health.Message))
		}
	}
	return notes
}

// explainError adds the possible causes of a missing writer.
func (t *trial) explainError(err error) error {
	if !errors.Is(err, errNoWriter) {
		return err
	}

	for _, note := range t.listFaults() {
		err = fmt.Errorf("%w\n%s", err, note)
	}
	return err
}
