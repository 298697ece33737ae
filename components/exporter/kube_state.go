package exporter

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/prometheus/common/expfmt"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/exporter/exportercore"
	"github.com/divvy-collector/divvy/components/kubernetes"
	"github.com/divvy-collector/divvy/exporters/kubestate"
	"github.com/divvy-collector/divvy/metrics/scrape"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// KubeState returns the component type prometheus.exporter.kube_state.
func KubeState() component.Kind {
	return component.Of[kubeStateArguments, Exports]("prometheus.exporter.kube_state", newKubeState).
		As(accounting.RoleExporter, component.OnlyReads, component.NamesInstance)
}

type kubeStateArguments struct {
	Resources       []string            `alloy:"resources,attr,optional"`
	Namespaces      []string            `alloy:"namespaces,attr,optional"`
	MetricAllowlist []string            `alloy:"metric_allowlist,attr,optional"`
	MetricDenylist  []string            `alloy:"metric_denylist,attr,optional"`
	Labels          map[string][]string `alloy:"labels_allowlist,attr,optional"`
	Annotations     map[string][]string `alloy:"annotations_allowlist,attr,optional"`
	Client          kubernetes.Client   `alloy:"client,block,optional"`
}

// SetToDefault sets the documented defaults.
func (a *kubeStateArguments) SetToDefault() {
	*a = kubeStateArguments{}
	a.Client.SetToDefault()
}

// Validate reports all invalid arguments.
func (a *kubeStateArguments) Validate() error {
	return errors.Join(a.buildSettings().Validate(), a.Client.Validate())
}

func (a *kubeStateArguments) buildSettings() kubestate.Settings {
	return kubestate.Settings{
		Resources:       a.Resources,
		Namespaces:      a.Namespaces,
		MetricAllowlist: a.MetricAllowlist,
		MetricDenylist:  a.MetricDenylist,
		Labels:          a.Labels,
		Annotations:     a.Annotations,
	}
}

// A kubeState implements prometheus.exporter.kube_state. It does not use the shared adapter, because
// its targets change while it runs, and many of them may be scraped at once.
type kubeState struct {
	env       component.Env
	exporter  *kubestate.Exporter
	arguments *kubeStateArguments // of exporter; only Update uses them

	status   *cell.Cell[kubestate.Status]
	health   component.Condition
	isPrimed atomic.Bool
}

func newKubeState(env component.Env, a kubeStateArguments) (component.Instance[kubeStateArguments], error) {
	k := &kubeState{env: env, status: cell.New(kubestate.Status{})}
	k.health.Set(component.Healthy, "not connected yet")
	k.exporter = kubestate.New(kubestate.Config{
		Node:    env.Sharing,
		Memory:  env.Memory,
		Locate:  k.locateShard,
		Publish: k.exportShards,
		Report:  k.recordStatus,
	})

	if err := k.Update(a); err != nil {
		return nil, err
	}
	k.exportShards(nil)
	return k, nil
}

// Update restarts the watches if the arguments have changed.
func (k *kubeState) Update(a kubeStateArguments) error {
	if reflect.DeepEqual(&a, k.arguments) {
		return nil
	}

	api, err := a.Client.Kube().REST()
	if err != nil {
		return err
	}

	if err := k.exporter.Update(api, a.buildSettings()); err != nil {
		return err
	}
	k.arguments = &a
	return nil
}

// Run watches objects until ctx is done.
func (k *kubeState) Run(ctx context.Context) error {
	k.exporter.Run(ctx)
	return nil
}

func (k *kubeState) buildTarget(shard kubestate.Shard) args.Target {
	labels := exportercore.BuildCommonLabels(k.env, "kube_state", k.env.ID)
	labels["job"] = "kube-state-metrics" // the standard dashboards and alerts select it
	labels["__param_shard"] = string(shard)
	labels[kubestate.ShardLabel] = string(shard)
	labels[scrape.LastPageLabel] = "true" // objects are also deleted while their target moves
	return args.FromMap(labels)
}

// locateShard returns the keys that prometheus.scrape derives from the target of a shard.
func (k *kubeState) locateShard(shard kubestate.Shard) owner.Locator {
	labels := k.buildTarget(shard).Target
	return owner.Locator{Key: owner.TargetKey(labels), Fetch: owner.FetchKey(labels), Place: owner.PlaceOf(labels)}
}

func (k *kubeState) exportShards(shards []kubestate.Shard) {
	targets := make([]args.Target, 0, len(shards))
	for _, shard := range shards {
		targets = append(targets, k.buildTarget(shard))
	}
	k.env.Export(Exports{Targets: targets})
}

// recordStatus updates the health, and logs the start and the end of a failure.
func (k *kubeState) recordStatus(s kubestate.Status) {
	k.status.Set(s)
	if s.IsPrimed {
		k.isPrimed.Store(true)
	}

	state, message := component.Healthy, "watching objects"
	if s.Err != nil {
		state, message = component.Unhealthy, status.HidePasswords(s.Err.Error())
	}

	before := k.health.Health()
	if message != before.Message {
		k.health.Set(state, message)
	}

	switch {
	case state == before.State:
	case s.Err != nil:
		k.env.Log.Warn("cannot watch all resources; retrying", "err", message)
	default:
		k.env.Log.Info("watches no longer fail")
	}
}

// Health reports missing permissions and other errors of the API server.
func (k *kubeState) Health() component.Health { return k.health.Health() }

// Primed reports whether the node has listed the objects of the targets that it is going to own.
func (k *kubeState) Primed() bool { return k.isPrimed.Load() }

type kubeStateDebug struct {
	Watched []string      `alloy:"watched_shards,attr"`
	Age     time.Duration `alloy:"out_of_date_for,attr,optional"`
}

// DebugInfo returns the shards that this node watches, and the age of their state during an outage.
func (k *kubeState) DebugInfo() any {
	s := k.status.Load()

	d := kubeStateDebug{Age: s.Age.Round(time.Second)}
	for _, shard := range s.Watched {
		d.Watched = append(d.Watched, string(shard))
	}
	return d
}

// Handler serves /metrics?shard=SHARD.
func (k *kubeState) Handler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/metrics", k.serveScrape)
	return mux
}

func (k *kubeState) serveScrape(w http.ResponseWriter, r *http.Request) {
	// The response precedes the scraper's own timeout, so that the target shows the cause.
	ctx, cancel := context.WithTimeout(r.Context(), exportercore.ParseScrapeTimeout(r)*19/20)
	defer cancel()

	page, err := k.exporter.ReadPage(ctx, kubestate.Shard(r.URL.Query().Get("shard")))
	switch {
	case errors.Is(err, kubestate.ErrUnknownShard):
		http.Error(w, err.Error()+": set the parameter shard as in the exported targets", http.StatusNotFound)
	case err != nil:
		http.Error(w, status.HidePasswords(err.Error()), http.StatusServiceUnavailable)
	default:
		w.Header().Set("Content-Type", string(expfmt.NewFormat(expfmt.TypeTextPlain)))
		_ = page.WriteText(w) // the scraper reports a broken connection
	}
}
