package loadbalance

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/runner"
	"github.com/divvy-collector/divvy/otel/store"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Config holds the settings that are fixed while a Balancer runs.
type Config struct {
	Name     string // of the component
	Dir      string // has a directory for each member
	Factory  func() component.Factory
	Members  *cell.Cell[Members]
	Log      *slog.Logger
	Registry prometheus.Registerer
	Drain    time.Duration // how long Run continues to deliver after its ctx is done
	Live     *live.Feed    // shows the data for live debugging; may be nil
	Flow     *live.Flow    // counts the items; may be nil

	Cluster *writer.Cluster // nil: the backlogs stay on this node
}

// Members are the destinations that share the data.
type Members struct {
	View    owner.View
	Address func(name string) string // host:port of a member; nil: its name
	Err     error                    // the reason why View may be out of date
}

func (m Members) resolveAddress(name string) string {
	if m.Address == nil {
		return name
	}
	return m.Address(name)
}

// Settings may be replaced while a Balancer runs.
type Settings struct {
	Keys     Keys
	Store    store.Settings
	Exporter func(address string) runner.Blueprint // to a member
}

// A Balancer distributes data among members.
type Balancer struct {
	supervisor atomic.Pointer[supervise.Supervisor] // set by Run
	ledger     atomic.Pointer[accounting.Ledger]    // set by Run
	cfg        Config
	gate       *otel.Gate
	collector  *memberCollector
	quota      *writer.Quota // of all members
	routes     atomic.Pointer[routingTable]

	mu         sync.Mutex
	settings   Settings
	members    map[string]*member
	membersErr error // of Members
}

// A routingTable maps data to the queues of members. It is immutable.
type routingTable struct {
	keys  Keys
	view  owner.View            // of the members that have not left
	gates map[string]*otel.Gate // of their queues
}

// New returns a Balancer that does not run yet.
func New(cfg Config, s Settings) *Balancer {
	b := &Balancer{
		cfg:       cfg,
		gate:      otel.NewGate(cfg.Name),
		collector: &memberCollector{},
		quota:     writer.NewQuota(),
		settings:  s,
		members:   map[string]*member{},
	}
	b.gate.SetNeeds(b.findNeeds)
	b.gate.SetDemand(b.findDemand)
	b.collector.balancer.Store(b)
	cfg.Registry.MustRegister(b.collector)
	return b
}

// Gate returns the Gate that accepts data for the Balancer.
func (b *Balancer) Gate() *otel.Gate { return b.gate }

func (b *Balancer) findNeeds(wire.Signal) otel.Needs {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.settings.Store.Needs
}

func (b *Balancer) findDemand(s wire.Signal) (d telemetry.Demand) {
	if routes := b.routes.Load(); routes != nil {
		for _, gate := range routes.gates {
			d = max(d, gate.FindDemand(s))
		}
	}
	return d
}

// Configure replaces the settings.
func (b *Balancer) Configure(s Settings) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.settings = s
	for _, m := range b.members {
		m.store.Configure(s.Store)
		if m.runner != nil {
			m.runner.Replace(s.Exporter(m.address))
		}
	}

	if last := b.routes.Load(); last != nil {
		next := *last
		next.keys = s.Keys
		b.routes.Store(&next)
	}
}

// checkInterval is how often the queues of former members are checked.
const checkInterval = time.Second

// Run distributes data until ctx is done, and then drains the queues.
func (b *Balancer) Run(ctx context.Context) error {
	b.supervisor.Store(supervise.FromContext(ctx))
	b.ledger.Store(accounting.FromContext(ctx))
	defer b.drainAndStop()
	b.restoreMembers()

	isOpen := false
	for {
		members, changed := b.cfg.Members.Get()
		now := time.Now()
		b.syncMembers(members, now)

		if !isOpen && len(b.routes.Load().gates) > 0 {
			isOpen = true
			b.gate.Open(b.newInput())
		}

		// A member stops when its window ends, and a sampler does not wait long for spans sent there.
		next := now.Add(checkInterval)
		if changes := members.View.EffectiveTimes(now, next); len(changes) > 0 {
			next = changes[0]
		}

		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-time.After(time.Until(next)):
		}
	}
}

// drainAndStop rejects new data and drains all queues. The queues of former members drain first,
// into the other queues. This node is a former member if it leaves a cluster.
func (b *Balancer) drainAndStop() {
	b.gate.Close()

	var all supervise.Parallel
	left := b.updateRoutes(b.cfg.Members.Load(), time.Now())
	if len(b.routes.Load().gates) > 0 {
		for _, m := range left {
			all.Go(func() {
				m.redirectQueue(b.newInput())
				m.stop()
			})
		}
		all.Wait()
	}

	b.mu.Lock()
	list := slices.Collect(maps.Values(b.members))
	b.mu.Unlock()
	for _, m := range list {
		all.Go(m.stop)
	}
	all.Wait()

	b.collector.balancer.Store(nil)
}

// newInput returns the Input that writes data to the queues of its owners.
func (b *Balancer) newInput() otel.Input {
	return otel.Input{
		Traces: func(ctx context.Context, d ptrace.Traces) error {
			p := b.routes.Load()
			return sendParts(ctx, p, p.keys.splitTraces(d, p.newOwnerFunc(time.Now())), (*otel.Gate).Traces)
		},
		Logs: func(ctx context.Context, d plog.Logs) error {
			p := b.routes.Load()
			return sendParts(ctx, p, p.keys.splitLogs(d, p.newOwnerFunc(time.Now())), (*otel.Gate).Logs)
		},
		Metrics: func(ctx context.Context, d pmetric.Metrics) error {
			p := b.routes.Load()
			return sendParts(ctx, p, p.keys.splitMetrics(d, p.newOwnerFunc(time.Now())), (*otel.Gate).Metrics)
		},
	}
}

var errNoMember = errors.New("no member is available")

// sendParts writes each part to the queue of its member.
func sendParts[D any](
	ctx context.Context, p *routingTable, parts map[string]D, to func(*otel.Gate, context.Context, D) error,
) error {
	for member := range parts {
		if p.gates[member] == nil {
			return errNoMember // before any write, since the sender retries all parts
		}
	}

	var errs []error
	for member, part := range parts {
		errs = append(errs, to(p.gates[member], ctx, part))
	}
	return errors.Join(errs...)
}

// maxRoutingAge limits how far in the past an owner is looked up. Samplers decide on a trace within
// half a minute by default.
const maxRoutingAge = 30 * time.Second

// newOwnerFunc returns a function that finds the owner of data at the time of that data.
func (t *routingTable) newOwnerFunc(now time.Time) ownerFunc {
	return func(key owner.Key, at time.Time) string {
		if at.IsZero() || at.After(now) {
			at = now
		} else if oldest := now.Add(-maxRoutingAge); at.Before(oldest) {
			at = oldest
		}

		m, ok := t.view.Owner(key, at)
		if !ok { // the cluster is younger than the data
			m, _ = t.view.Owner(key, now)
		}
		return m.Name
	}
}

// syncMembers runs a queue and an exporter for each member. It redirects the queues of former
// members, and removes them once they are empty. Only Run calls it.
func (b *Balancer) syncMembers(members Members, at time.Time) {
	left := b.updateRoutes(members, at)
	for _, m := range left {
		m.redirectQueue(b.newInput()) // waits for the request in flight, so mu is not held
		if !m.isEmpty() {
			b.endBackoff(m)
			continue
		}

		m.stop()
		b.mu.Lock()
		delete(b.members, m.name)
		b.mu.Unlock()

		if err := os.RemoveAll(m.dir); err != nil {
			b.cfg.Log.Warn("cannot remove the queue of a member that has left", "member", m.name, "err", err)
		}
	}
}

// endBackoff makes the queue of a member retry at once.
func (b *Balancer) endBackoff(m *member) {
	b.mu.Lock()
	defer b.mu.Unlock()
	m.store.Configure(b.settings.Store)
}

// updateRoutes routes data to the members that serve at the given time or later, and returns the
// others.
func (b *Balancer) updateRoutes(members Members, at time.Time) (left []*member) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.membersErr = members.Err

	next := &routingTable{keys: b.settings.Keys, view: members.View, gates: map[string]*otel.Gate{}}
	var serving []owner.Member
	for _, m := range members.View.Members() {
		address := members.resolveAddress(m.Name)
		hasLeft := !m.Until.IsZero() && !at.Before(m.Until)
		if address == "" || hasLeft {
			continue
		}

		target := b.ensureMemberLocked(m.Name)
		target.deliverTo(address, b)
		next.gates[m.Name] = target.store.Gate()
		serving = append(serving, m)
	}

	if len(serving) < len(members.View.Members()) {
		next.view = members.View.With(serving...)
	}
	b.routes.Store(next)

	for name, m := range b.members {
		if next.gates[name] == nil {
			left = append(left, m)
		}
	}
	return left
}

// ensureMemberLocked returns the named member, and starts it if it is new. The caller must hold mu.
func (b *Balancer) ensureMemberLocked(name string) *member {
	if b.members[name] == nil {
		b.members[name] = b.startMember(name)
	}
	return b.members[name]
}

// memberDir returns the directory of a member. Names may contain any characters.
func memberDir(root, name string) string {
	return filepath.Join(root, strings.ReplaceAll(url.PathEscape(name), ".", "%2E"))
}

// restoreMembers starts the queues that the previous process has left on disk. syncMembers
// redirects them if their members are gone.
func (b *Balancer) restoreMembers() {
	list, _ := os.ReadDir(b.cfg.Dir) // it does not exist at the first start

	b.mu.Lock()
	defer b.mu.Unlock()
	for _, entry := range list {
		if name, err := url.PathUnescape(entry.Name()); err == nil && name != "" && entry.IsDir() {
			b.ensureMemberLocked(name)
		}
	}
}

// MatchStored returns whether the Balancer may send the queues that another one has left in dir.
func (b *Balancer) MatchStored(dir string) account.Match {
	b.mu.Lock()
	own := b.settings.Store.Account
	b.mu.Unlock()

	worst := account.Same
	list, _ := os.ReadDir(dir) // without the directory there are no members
	for _, entry := range list {
		worst = min(worst, writer.MatchAccount(filepath.Join(dir, entry.Name()), own, b.cfg.Cluster))
	}
	return worst
}

// Opened reports whether accepted data survives a crash.
func (b *Balancer) Opened() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range b.members {
		if !m.store.Opened() {
			return false
		}
	}
	return b.routes.Load() != nil
}

// Health returns the error that blocks delivery to members, or nil, and the time when it started.
func (b *Balancer) Health() (since time.Time, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if b.membersErr != nil {
		return time.Time{}, fmt.Errorf("find members: %w", b.membersErr)
	}
	if p := b.routes.Load(); p != nil && len(p.gates) == 0 {
		return time.Time{}, errNoMember
	}

	for _, name := range slices.Sorted(maps.Keys(b.members)) {
		m := b.members[name]
		if p := b.routes.Load(); p == nil || p.gates[name] == nil {
			continue // its queue is redirected
		}

		if err := m.failure.Load(); err != nil && *err != nil {
			return time.Time{}, fmt.Errorf("%s: %w", name, *err)
		}
		if since, err := m.store.Health(); err != nil {
			return since, fmt.Errorf("%s: %w", name, err)
		}
	}
	return time.Time{}, nil
}

// Status returns the state of each member.
func (b *Balancer) Status() (list []deliver.Status) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(b.members)) {
		m := b.members[name]
		for _, s := range m.store.Status() {
			s.Name = name
			s.URL = m.address
			list = append(list, s)
		}
	}
	return list
}

// History returns the delivery history of a member for the last hour.
func (b *Balancer) History(name string) []status.Point {
	b.mu.Lock()
	defer b.mu.Unlock()
	if m := b.members[name]; m != nil {
		return m.store.History(m.store.Status()[0].Name)
	}
	return nil
}
