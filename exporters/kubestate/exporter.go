package kubestate

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/kube/watch"
)

const (
	// listPollInterval is how often a scrape checks whether its objects have been listed.
	listPollInterval = 50 * time.Millisecond

	// listsPerSecond lets a node list several hundred shards within the lead of a cluster change.
	// It applies only to servers that cannot stream lists, because client-go does not limit watches.
	listsPerSecond = 100
)

// ErrUnknownShard is the error for a shard that has not been published.
var ErrUnknownShard = errors.New("unknown shard")

// Config connects an Exporter to its node. Only Run calls its functions, which must not block.
type Config struct {
	Node    *owner.HostWatcher        // nil: there is no cluster, so the node watches all shards
	Memory  *memory.Account           // admits the stored series; nil: no limit
	Locate  func(Shard) owner.Locator // returns the keys of a shard's target
	Publish func([]Shard)             // receives all shards once they are known, and after each change
	Report  func(Status)              // is called periodically
}

// An Exporter watches the shards of a node, and serves their pages. It is safe for concurrent use.
type Exporter struct {
	cfg     Config
	session *cell.Cell[*session]
}

// New returns an Exporter. Update must succeed once before any other method is called.
func New(cfg Config) *Exporter {
	return &Exporter{cfg: cfg, session: cell.New[*session](nil)}
}

// Update replaces the server and the settings, which must be valid. All objects are listed again.
func (e *Exporter) Update(api *rest.Config, settings Settings) error {
	api = rest.CopyConfig(api)
	api.QPS = listsPerSecond

	// Each of hundreds of watches would log the same outage. Status has the errors instead.
	watches, err := watch.Open(api, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}

	settings.Namespaces = slices.Compact(slices.Sorted(slices.Values(settings.Namespaces)))
	e.session.Set(&session{cfg: e.cfg, settings: settings, watches: watches, watched: map[Shard]*watchedShard{}})
	return nil
}

// Run watches objects until ctx is done.
func (e *Exporter) Run(ctx context.Context) {
	supervise.RunLatest(ctx, e.session.Get, func(ctx context.Context, s *session) { s.run(ctx) })
}

// ReadPage returns the page of a shard. It waits for the first list until ctx is done.
func (e *Exporter) ReadPage(ctx context.Context, shard Shard) (Page, error) {
	for {
		page, err := e.session.Load().readPage(shard)
		if !errors.Is(err, errNotListed) {
			return page, err
		}

		if !backoff.Sleep(ctx, listPollInterval) {
			return Page{}, err
		}
	}
}
