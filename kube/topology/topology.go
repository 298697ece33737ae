// Package topology finds the zones of the Kubernetes nodes, the host and zone of this node, and the
// pods of a Service.
//
// It watches only the metadata of the nodes, on one API server. A target that names just its host
// gets its zone from the result.
package topology

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/kube"
	"github.com/divvy-collector/divvy/kube/watch"
)

// A Node is the membership of this process: a *member.Node.
type Node interface {
	SetLocation(zone, host string) bool
	SetTopology(owner.Topology)
}

// Config configures a Watcher.
type Config struct {
	Node     Node
	Location owner.Location // from the flags; the Watcher fills the empty fields
	Locality owner.Locality
	HostName string // of the machine or the pod

	// FindAPI returns the API server to watch, or false outside Kubernetes. The result may change.
	FindAPI func() (kube.Config, bool)

	Log *slog.Logger
}

const (
	startupCheck = 250 * time.Millisecond // the interval of checks until the nodes are listed
	regularCheck = 5 * time.Second

	// Retry delays after a denial. Without a locality, the zones are only used for statistics.
	retryWithLocality    = time.Minute
	retryWithoutLocality = time.Hour
)

// A Watcher passes the zones to a Node. It is safe for concurrent use.
type Watcher struct {
	cfg     Config
	status  *cell.Cell[status]
	deleted *cell.Cell[deletions]
}

type status struct {
	location owner.Location // as announced to peers
	api      *kube.Config   // the server that has listed or denied the nodes; nil: none has
	err      error          // why the location is incomplete
}

// New returns a Watcher that has not connected yet.
func New(cfg Config) *Watcher {
	return &Watcher{cfg: cfg, status: cell.New(status{location: cfg.Location}), deleted: cell.New(deletions{})}
}

// Location returns the zone and the host of this node, as far as they are known.
func (w *Watcher) Location() owner.Location { return w.status.Load().location }

// IsSettled reports whether this node would place targets as its peers do.
func (w *Watcher) IsSettled() bool {
	if w.cfg.Locality == owner.LocalityOff {
		return true
	}
	api, ok := w.cfg.FindAPI()
	return !ok || reflect.DeepEqual(w.status.Load().api, &api)
}

// Problem returns why the locality has no effect on this node, or nil.
func (w *Watcher) Problem() error {
	s := w.status.Load()
	var flag string
	switch {
	case w.cfg.Locality == owner.LocalityHost && s.location.Host == "":
		flag = "host"
	case w.cfg.Locality == owner.LocalityZone && s.location.Zone == "":
		flag = "zone"
	default:
		return nil
	}

	err := fmt.Errorf("--cluster.locality is %s, but this node does not know its %s: set --cluster.%[2]s",
		w.cfg.Locality, flag)
	if s.err != nil {
		err = fmt.Errorf("%w, or correct this: %w", err, s.err)
	}
	return err
}

// Run watches the nodes until ctx is done.
func (w *Watcher) Run(ctx context.Context) {
	started := time.Now()
	var delay time.Duration
	for backoff.Sleep(ctx, delay) {
		// Components that name a server usually appear soon after the start.
		delay = min(max(time.Since(started)/8, startupCheck), regularCheck)

		api, ok := w.cfg.FindAPI()
		if !ok {
			continue
		}

		if err := w.watchNodes(ctx, api); err != nil {
			w.recordFailure(api, err)
			delay = w.waitForRetry(ctx, api, delay)
		}
	}
}

// waitForRetry waits until api may be tried again, another server replaces it, or ctx is done. Its
// checks back off from firstDelay, and it returns the delay before the next check.
func (w *Watcher) waitForRetry(ctx context.Context, api kube.Config, firstDelay time.Duration) time.Duration {
	retryAt := time.Now().Add(retryWithLocality)
	if w.cfg.Locality == owner.LocalityOff {
		retryAt = time.Now().Add(retryWithoutLocality)
	}

	checks := backoff.Backoff{Min: firstDelay, Max: regularCheck}
	for time.Now().Before(retryAt) && w.isCurrent(api) {
		if !checks.Wait(ctx) {
			break
		}
	}
	return checks.Next()
}

func (w *Watcher) isCurrent(api kube.Config) bool {
	current, ok := w.cfg.FindAPI()
	return ok && reflect.DeepEqual(current, api)
}

func (w *Watcher) recordFailure(api kube.Config, err error) {
	s := w.status.Load()
	level := slog.LevelWarn
	if w.cfg.Locality == owner.LocalityOff || s.err != nil {
		level = slog.LevelDebug
	}

	w.cfg.Log.Log(context.Background(), level, "cannot find the zones of the Kubernetes nodes", "err", err)
	w.status.Set(status{location: s.location, api: &api, err: err})
}

// watchNodes watches the nodes until the server denies access, another server replaces it, or ctx
// is done.
func (w *Watcher) watchNodes(ctx context.Context, api kube.Config) error {
	rest, err := api.REST()
	if err != nil {
		return err
	}
	watches, err := watch.Open(rest, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer watches.Close()

	store := newZoneStore()
	nodes, _ := watches.Reflect(watch.Key{Resource: "nodes", MetadataOnly: true, IsSmall: true}, store, func() {})

	check := time.NewTicker(startupCheck)
	defer check.Stop()

	var topology owner.Topology
	var previous map[string]string
	for w.isCurrent(api) {
		select {
		case <-ctx.Done():
			return nil
		case <-store.changed:
			zones := store.copyZones()
			w.deleted.Set(w.deleted.Load().follow(previous, zones, time.Now()))
			previous = zones

			topology = topology.Follow(zones)
			w.cfg.Node.SetTopology(topology)
			w.status.Set(w.resolveLocation(ctx, watches, zones, &api))
			check.Reset(regularCheck)
		case <-check.C:
			if nodes.Denied() {
				return nodes.Err()
			}
		}
	}
	return nil
}

var errTooLate = errors.New("the node joined before Kubernetes reported its zone, so it needs a restart")

// resolveLocation completes the location of this node. A zone, once set, does not change.
func (w *Watcher) resolveLocation(ctx context.Context, watches *watch.Set, zones map[string]string, api *kube.Config) status {
	s := status{location: w.Location(), api: api}
	found := s.location
	if found.Host == "" {
		found.Host, s.err = findHost(ctx, watches.Client(), w.cfg.HostName, zones)
	}
	found.Zone = cmp.Or(found.Zone, zones[found.Host])
	if found.Zone == "" && s.err == nil {
		s.err = fmt.Errorf("there is no node %q with the label %s in Kubernetes", found.Host, zoneLabel)
	}

	if found == s.location {
		return s
	}

	isAccepted := w.cfg.Node.SetLocation(found.Zone, found.Host)
	if !isAccepted {
		s.err = errTooLate
		return s
	}

	s.location = found
	w.cfg.Log.Info("found this node in Kubernetes", "host", found.Host, "zone", found.Zone)
	return s
}
