package writer

import (
	"context"
	"path"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/runtime/supervise"
)

// A companion is a second Endpoint for the same receiver, with the records that name their tenant.
// It shares the client and the disk budget, and runs only once it is required:
//
//	KEY/              records without a tenant
//	tenants.v1/KEY/   records with one; the side queues are next to it
//
// Versions that would ignore the tenant of a record open no directory with a dot in its name. They
// also reject a companion's backlog, because its key and its destination have companionPrefix.
const (
	companionDir    = "tenants.v1"
	companionPrefix = companionDir + "/"
)

// A companionState is the part of an Endpoint that only a companion uses.
type companionState struct {
	demand     demand
	diversions diversions
	opener     opener
	bundler    bundler

	failureStreak atomic.Int64 // consecutive failed requests of the shared queues
	openingQueue  sync.Mutex   // serialises the decisions to give a tenant a queue; held during disk I/O
}

// A demand tracks whether a companion has to run.
type demand struct {
	once        sync.Once
	required    chan struct{}
	isRecovered atomic.Bool // an earlier process has left its queue
}

// addCompanion creates the companion of e, if its protocol has one.
func (e *Endpoint) addCompanion() {
	if e.protocol.Companion == nil {
		return
	}

	cfg := e.cfg
	cfg.Dir = path.Join(cfg.Dir, companionDir)
	cfg.isCompanion = true

	c := NewEndpoint(cfg, e.settings.Load().forCompanion(), e.quota, e.protocol.Companion)
	c.demand.required = make(chan struct{})
	c.client.Store(e.Client())
	c.placeholder = e.placeholder
	e.companion = c
}

func (s Settings) forCompanion() Settings {
	s.Destination = companionPrefix + s.Destination
	if s.Tenant != "" {
		s.Tenant = companionPrefix + s.Tenant
	}
	return s
}

// qualifyName returns the name of a queue of e in messages to peers.
func (e *Endpoint) qualifyName(name string) string {
	if e.cfg.isCompanion {
		return companionPrefix + name
	}
	return name
}

// findCompanion returns the companion of e if key is its name in messages, or else nil. If needed
// is true, the companion is started.
func (e *Endpoint) findCompanion(key string, needed bool) *Endpoint {
	own, isQualified := strings.CutPrefix(key, companionPrefix)
	if e.companion == nil || !isQualified || own != e.key {
		return nil
	}

	if needed {
		e.companion.Require()
	}
	return e.companion
}

// Require starts a companion. It does not block. A caller must not wait for Opened before it.
func (e *Endpoint) Require() { e.demand.once.Do(func() { close(e.demand.required) }) }

// IsRequired reports whether e is a companion that has been started. e may be nil.
func (e *Endpoint) IsRequired() bool {
	if e == nil {
		return false
	}

	select {
	case <-e.demand.required:
		return true
	default:
		return false
	}
}

// Run opens the queues and delivers them until ctx is done. Then it drains them and, if
// handOver returns true, hands the rest to a peer. It must be called once.
func (e *Endpoint) Run(ctx context.Context, handOver func() bool) {
	c := e.companion
	if c == nil {
		e.runQueues(ctx, handOver)
		return
	}

	if c.hasQueueOnDisk() {
		c.demand.isRecovered.Store(true)
		c.Require()
	}

	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	stopped := make(chan struct{})
	defer close(stopped)

	wg.Go(func() {
		if c.waitRequired(stopped) {
			c.runQueues(ctx, handOver)
		}
	})
	e.runQueues(ctx, handOver)
}

// waitRequired reports whether a companion is required before its endpoint has stopped.
func (e *Endpoint) waitRequired(stopped <-chan struct{}) bool {
	select {
	case <-e.demand.required:
	case <-stopped:
		e.protocol.Stop() // no data may be accepted after the check below
	}
	return e.IsRequired()
}

func (e *Endpoint) hasQueueOnDisk() bool {
	for _, key := range []string{e.key, e.placeholder} {
		names, _ := e.cfg.FS.List(deliver.Place{Name: key}.Dir(e.cfg.Dir)) // without the directory there are none
		if len(names) > 0 {
			return true
		}
	}
	return false
}
