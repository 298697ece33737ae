package targets

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Local caches this node's targets in the forms that reports and peers need. Loading the
// summary or the inventory also updates the outages. It is safe for concurrent use.
type Local struct {
	cfg     *Config
	outages *outageTracker

	summary         poll.Cached[inventory] // see summary.go
	inventory       poll.Cached[inventory]
	latestInventory poll.Cached[inventory] // see ListLatest
	paired          poll.Cached[pairIndex] // see partners.go
	unscraped       unscrapedCache
}

// NewLocal returns a Local, and registers the metrics of its load.
func NewLocal(cfg Config) *Local {
	cfg.Env = cfg.WithDefaults()
	if cfg.Registry != nil {
		cfg.Registry.MustRegister(newLoadCollector(&cfg))
	}
	return &Local{cfg: &cfg, outages: newOutageTracker()}
}

// AddTo adds the digests, the load, the failing targets and the notes about them to the status of this
// node.
func (l *Local) AddTo(n *fleet.Node) {
	inv := l.loadSummary()
	n.Targets = l.markPartial(inv.digests())
	n.Conditions = slices.Concat(n.Conditions, listLoopbackNotes(inv, l.cfg.ListPeers()))
	inv.copyLoadTo(&n.Load)
	n.Awaited = slices.Concat(n.Awaited, l.listUnscraped(n))
	l.addFailing(n)
}

// HasOutages reports whether this node has failing targets to share with its peers.
func (l *Local) HasOutages() bool { return !l.outages.isEmpty() }

// ListOrigins returns the discovered labels of the wanted targets of a component.
func (l *Local) ListOrigins(component string, wanted func(owner.Key) bool) map[owner.Key]telemetry.Labels {
	if l.cfg.Origins == nil {
		return nil
	}
	return l.cfg.Origins(component, wanted)
}

// loadInventory returns this node's targets, at most a second old unless there are very many.
func (l *Local) loadInventory() inventory {
	now := l.cfg.Now()
	return l.inventory.GetThrottled(now, poll.CacheTTL, func() inventory {
		before, _ := l.inventory.Peek(now)
		inv := l.buildInventory().withChangeTimes(before, now)
		inv.load = l.measureLoad(inv.allTargets)
		return inv
	})
}

// listTargets returns the targets of a component.
func (l *Local) listTargets(component string) []status.Target {
	if s := l.loadInventory().findSet(component); s != nil {
		return s.targets
	}
	return []status.Target{}
}

// buildInventory returns this node's targets, bypassing the cache.
func (l *Local) buildInventory() inventory {
	if l.cfg.List == nil {
		return inventory{}
	}
	return newInventory(l.cfg.List())
}

// latestSetTTL is how long the targets are cached for comparisons, which all nodes may request
// at the same time.
const latestSetTTL = 50 * time.Millisecond

// ListLatest returns the current targets of a component, sorted by key, and whether the nodes share
// them. With a partner, it returns only the targets of that pair. The caller must not change the list.
//
// The regular inventory can be a second old, which is too stale to explain a difference in the digests.
func (l *Local) ListLatest(component, partner string) (list []status.Target, isClustered bool) {
	s := l.latestInventory.Get(l.cfg.Now(), latestSetTTL, l.buildInventory).findSet(component)
	if s == nil {
		return nil, false
	}
	return l.restrictToPair(s.targets, partner), s.clustered
}

// ListDigests returns the digests of the components that have targets.
func (l *Local) ListDigests() []fleet.Digest {
	if l.cfg.TargetSummary == nil {
		return l.markPartial(l.loadSummary().digests())
	}

	var digests []fleet.Digest
	for _, c := range l.cfg.TargetSummary() {
		if c.Count > 0 {
			digests = append(digests, targetSummaryDigest(c))
		}
	}
	return l.markPartial(digests)
}

// expire frees the inventories that have not been used recently, and reports whether the regular one
// was among them.
func (l *Local) expire(now time.Time) bool {
	l.latestInventory.Expire(now)
	return l.inventory.Expire(now)
}
