package writer

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/telemetry"
)

// Versions before 0.4.0 would send the samples of all tenants to one. They open no directory with a dot
// in its name, and reject messages and backlogs whose names have a prefix. The queues of such samples
// therefore have their own directory, which is created on demand.
const (
	tenantsDir    = "tenants.v1"
	tenantsPrefix = tenantsDir + "/"
)

// A queueSet is a main queue with its side queues. The sets of an endpoint share no series, so each is
// ordered and handed over by itself.
type queueSet struct {
	*sharedState
	prefix string // of its names and its destination in messages to peers
	root   string // directory of the main and guest queues
	queue  deliver.Config
	probe  func(context.Context) deliver.Answer

	required chan struct{} // closed when the set has to be opened
	require  func()

	main       *queueRunner
	side       sideQueues
	tenants    tenantState
	quarantine quarantineState
	stamper    stamper
	route      route
	inbox      inbox
	conflicts  conflicts
	bundler    bundler
	handover   *handover // begun while the node was leaving; may be nil
}

func newQueueSet(shared *sharedState, prefix string, cfg deliver.Config, probe func(context.Context) deliver.Answer) *queueSet {
	qs := &queueSet{
		sharedState: shared,
		prefix:      prefix,
		root:        path.Join(shared.cfg.Dir, prefix),
		queue:       cfg,
		probe:       probe,
		required:    make(chan struct{}),
		stamper:     stamper{cluster: shared.cfg.Cluster, settings: &shared.settings},
		route:       route{relayWanted: make(chan struct{}, 1), faultChanged: shared.accountChanged, configuredAt: time.Now()},
		bundler:     bundler{cluster: shared.cfg.Cluster},
		conflicts:   conflicts{byNode: map[string]condition.Condition{}},
		quarantine:  quarantineState{pausedUntil: map[string]time.Time{}},
	}
	qs.require = sync.OnceFunc(func() { close(qs.required) })
	qs.inbox.store = qs.storeGuestRecords

	qs.main = qs.newRunner(mainRole, qs.key, qs.root, qs.log)
	qs.main.coordinator = newCoordinator(qs, qs.main)

	qs.side = sideQueues{
		key:        qs.key,
		mainDir:    qs.main.dir,
		disk:       qs.cfg.FS,
		log:        qs.log,
		quota:      qs.quota,
		maxTenants: findTenantQueueLimit(),
		settings:   &shared.settings,
	}
	return qs
}

// qualify returns a name or a hash as it appears in messages to peers.
func (qs *queueSet) qualify(name string) string {
	if name == "" {
		return ""
	}
	return qs.prefix + name
}

func (qs *queueSet) isOnDisk() bool {
	return slices.ContainsFunc([]string{qs.key, qs.placeholder, qs.former}, func(key string) bool {
		names, _ := qs.cfg.FS.List(deliver.Place{Name: key}.Dir(qs.root)) // without the directory there are none
		return key != "" && len(names) > 0
	})
}

// open opens the queues and starts their delivery. It returns false if ctx ends first.
func (qs *queueSet) open(ctx context.Context) bool {
	qs.main.attachContext(ctx)
	if !qs.main.open(ctx) {
		return false
	}

	// A panic must leave the queue ready, so that it is closed: the next Endpoint needs its lock.
	markReady := sync.OnceFunc(func() { close(qs.main.ready) })
	defer markReady()

	qs.recoverQueues()
	markReady()
	qs.main.startDelivery()
	return true
}

// recoverQueues opens the side queues that an earlier process has left.
func (qs *queueSet) recoverQueues() {
	var found []*queueRunner
	labels, _ := qs.cfg.FS.List(qs.main.dir + tenantsSuffix) // without the directory there are none
	for _, name := range labels {
		if label, ok := parseTenantMarker(name); ok {
			found = append(found, qs.newSideQueue(label))
		}
	}

	guests, _ := qs.cfg.FS.List(qs.main.dir + guestsSuffix)
	for _, name := range guests {
		if id, origin, ok := parseGuestMarker(name); ok {
			found = append(found, qs.newGuestQueue(id, origin))
		}
	}

	// A queue starts after those to which it may pass records, or it would overtake theirs.
	slices.SortStableFunc(found, func(a, b *queueRunner) int {
		return cmp.Or(cmp.Compare(b.role, a.role), b.findLevel()-a.findLevel())
	})
	for _, r := range found {
		if r.role < seriesRole {
			qs.adoptRejectedSeries(r)
		}
		qs.side.addRecovered(r)
	}
	qs.adoptRejectedSeries(qs.main)
}

// serve relays records when that is needed, and begins the handover when the node leaves. It returns
// when ctx is done, or earlier.
func (qs *queueSet) serve(ctx context.Context) {
	select {
	case <-qs.main.ready:
	case <-ctx.Done():
		return
	}

	qs.runRelay(ctx)
	if qs.cfg.Cluster.isLeaving() && ctx.Err() == nil {
		qs.handover = qs.handOverEarly(ctx)
	}
}

// removeIdleState removes idle side queues, and the state of inactive streams and tenants.
func (qs *queueSet) removeIdleState(now time.Time) {
	qs.side.removeIdleQueues(now)
	qs.inbox.expireStreams(now)
	qs.tenants.expire(now)
	qs.quarantine.expire(now)
	qs.renewConflicts(now)
}

// appendRecords implements Endpoint.Append.
func (qs *queueSet) appendRecords(ctx context.Context, recs []queue.Record) error {
	qs.require()
	if err := qs.main.waitReady(ctx); err != nil {
		return err
	}

	for _, rec := range recs {
		if !qs.tenants.hasMany.Load() {
			qs.readTenant(rec)
		}
	}
	qs.stamper.stampRecords(recs)

	diskOnly := telemetry.HasSender(ctx)
	err := qs.main.appendRecords(recs, diskOnly)
	if err != nil && recs[0].Barrier != 0 {
		qs.stamper.repeatBarrier()
	}
	if diskOnly && errors.Is(err, queue.ErrDisk) {
		return qs.sendDirectly(ctx, recs)
	}
	return err
}

// listRunners returns all queues, the main one first.
func (qs *queueSet) listRunners() []*queueRunner {
	return slices.Concat([]*queueRunner{qs.main}, qs.side.list())
}

// listRunnersOf returns the queues that have one of the roles.
func (qs *queueSet) listRunnersOf(roles ...queueRole) []*queueRunner {
	return slices.DeleteFunc(qs.listRunners(), func(r *queueRunner) bool { return !slices.Contains(roles, r.role) })
}

// errRetryLater is the result of sendDirectly if the sender must keep the data.
var errRetryLater = errors.New("cannot write to the disk or deliver to the receiver: retry later")

// sendDirectly delivers records that could not be written to disk.
func (qs *queueSet) sendDirectly(ctx context.Context, recs []queue.Record) error {
	if qs.main.Failures() > 0 {
		return errRetryLater
	}
	// A strict receiver would reject the queued records after these newer ones.
	if qs.settings.Load().Order.Strict && qs.sumStats().Records > 0 {
		return errRetryLater
	}

	for i := range recs {
		a := qs.protocol.Signal.Post(ctx, recs[i:i+1], deliver.Try{Since: time.Now()})
		switch a.Outcome {
		case deliver.Taken, deliver.Stored:
		case deliver.Rejected:
			qs.protocol.Signal.Dropped(recs[i:i+1], a.Code)
		default:
			return errRetryLater
		}
	}
	return nil
}
