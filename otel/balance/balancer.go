package balance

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

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/internal/writer"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Config is what stays the same while a Balancer runs.
type Config struct {
	Name     string // of the component
	Dir      string // has a folder for each member
	Factory  func() component.Factory
	Members  *cell.Cell[Members]
	Log      *slog.Logger
	Registry prometheus.Registerer
	Drain    time.Duration // how long Run delivers what is left after its ctx is done
	Live     *live.Feed    // told of the data; may be nil
	Flow     *live.Flow    // how much they are; may be nil

	Cluster *writer.Cluster // nil: the backlogs stay on this node
}

// Members are those who share the data.
type Members struct {
	View    owner.View
	Address func(name string) string // host:port of a member; nil: its name
	Err     error                    // why they may not be the present ones
}

func (m Members) address(name string) string {
	if m.Address == nil {
		return name
	}
	return m.Address(name)
}

// Settings may be replaced while a Balancer runs.
type Settings struct {
	Keys     Keys
	Store    otel.StoreSettings
	Exporter func(address string) otel.Blueprint // to a member
}

// A Balancer divides data among members.
type Balancer struct {
	supervisor atomic.Pointer[supervise.Supervisor] // set by Run
	cfg        Config
	door       *otel.Gate
	census     *census
	quota      *writer.Quota // of all members
	now        atomic.Pointer[present]

	mu       sync.Mutex
	settings Settings
	members  map[string]*member
	problem  error // of Members
}

// present is what has to be known to divide data.
type present struct {
	keys  Keys
	view  owner.View            // of those that have not left
	doors map[string]*otel.Gate // into their logs
}

// New returns a Balancer that does not run yet.
func New(cfg Config, s Settings) *Balancer {
	b := &Balancer{cfg: cfg, door: otel.NewGate(cfg.Name), census: &census{}, quota: writer.NewQuota(), settings: s, members: map[string]*member{}}
	b.census.of.Store(b)
	cfg.Registry.MustRegister(b.census)
	return b
}

// Gate leads into the Balancer.
func (b *Balancer) Gate() *otel.Gate { return b.door }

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
	if last := b.now.Load(); last != nil {
		next := *last
		next.keys = s.Keys
		b.now.Store(&next)
	}
}

// checkInterval is how often the queues of former members are checked.
const checkInterval = time.Second

// Run divides data until ctx is done, and then delivers what is left.
func (b *Balancer) Run(ctx context.Context) error {
	b.supervisor.Store(supervise.FromContext(ctx))
	defer b.end()
	b.recover()
	for open := false; ; {
		members, changed := b.cfg.Members.Get()
		now := time.Now()
		b.follow(members, now)
		if !open && len(b.now.Load().doors) > 0 {
			open = true
			b.door.Open(b.input())
		}
		// A member stops when its window ends, and a sampler does not wait long for spans sent there.
		next := now.Add(checkInterval)
		if dates := members.View.Dates(now, next); len(dates) > 0 {
			next = dates[0]
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-time.After(time.Until(next)):
		}
	}
}

// end takes nothing more, and has each member's log deliver what is left. Those who have left
// come first and give theirs to the others: this node is one of them, if it leaves a cluster.
func (b *Balancer) end() {
	b.door.Close()
	var all supervise.Parallel
	if left := b.arrange(b.cfg.Members.Load(), time.Now()); len(b.now.Load().doors) > 0 {
		for _, m := range left {
			all.Go(func() {
				m.lead(b.input())
				m.end()
			})
		}
		all.Wait()
	}
	b.mu.Lock()
	list := slices.Collect(maps.Values(b.members))
	b.mu.Unlock()
	for _, m := range list {
		all.Go(m.end)
	}
	all.Wait()
	b.census.of.Store(nil)
}

// input takes data by writing them to the logs of their members.
func (b *Balancer) input() otel.Input {
	return otel.Input{
		Traces: func(ctx context.Context, d ptrace.Traces) error {
			p := b.now.Load()
			return send(ctx, p, p.keys.traces(d, p.whose(time.Now())), (*otel.Gate).Traces)
		},
		Logs: func(ctx context.Context, d plog.Logs) error {
			p := b.now.Load()
			return send(ctx, p, p.keys.logs(d, p.whose(time.Now())), (*otel.Gate).Logs)
		},
		Metrics: func(ctx context.Context, d pmetric.Metrics) error {
			p := b.now.Load()
			return send(ctx, p, p.keys.metrics(d, p.whose(time.Now())), (*otel.Gate).Metrics)
		},
	}
}

var errNobody = errors.New("no member is there to take it")

// send writes each part to the log of its member.
func send[D any](ctx context.Context, p *present, parts map[string]D, to func(*otel.Gate, context.Context, D) error) error {
	for member := range parts {
		if p.doors[member] == nil {
			return errNobody // before anything is written, since all of it comes again
		}
	}
	var errs []error
	for member, part := range parts {
		errs = append(errs, to(p.doors[member], ctx, part))
	}
	return errors.Join(errs...)
}

// memory is how old data may be that go to the owner of their time. Samplers decide about a
// trace within half a minute by default.
const memory = 30 * time.Second

// whose returns who gets data: the owner at their time.
func (p *present) whose(now time.Time) choice {
	return func(key owner.Key, at time.Time) string {
		if at.IsZero() || at.After(now) {
			at = now
		} else if oldest := now.Add(-memory); at.Before(oldest) {
			at = oldest
		}
		m, ok := p.view.Owner(key, at)
		if !ok { // the cluster is younger than the data
			m, _ = p.view.Owner(key, now)
		}
		return m.Name
	}
}

// follow has a log and an exporter for each member, and gives away what waits for those that
// have left. Only Run calls it.
func (b *Balancer) follow(now Members, at time.Time) {
	left := b.arrange(now, at)
	for _, m := range left {
		m.lead(b.input()) // waits for the request under way, so without the lock
		if !m.isEmpty() {
			b.endBackoff(m)
			continue
		}
		m.end()
		b.mu.Lock()
		delete(b.members, m.name)
		b.mu.Unlock()
		if err := os.RemoveAll(m.dir); err != nil {
			b.cfg.Log.Warn("cannot remove the log of a member that has left", "member", m.name, "err", err)
		}
	}
}

// endBackoff makes the queue of a member retry at once.
func (b *Balancer) endBackoff(m *member) {
	b.mu.Lock()
	defer b.mu.Unlock()
	m.store.Configure(b.settings.Store)
}

// arrange has data go to those who serve at a time or will, and returns the others.
func (b *Balancer) arrange(now Members, at time.Time) (left []*member) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.problem = now.Err
	next := &present{keys: b.settings.Keys, view: now.View, doors: map[string]*otel.Gate{}}
	var serving []owner.Member
	for _, m := range now.View.Members() {
		address := now.address(m.Name)
		if address == "" || !m.Until.IsZero() && !at.Before(m.Until) {
			continue
		}
		one := b.memberLocked(m.Name)
		one.serve(address, b)
		next.doors[m.Name] = one.store.Gate()
		serving = append(serving, m)
	}
	if len(serving) < len(now.View.Members()) {
		next.view = now.View.With(serving...)
	}
	b.now.Store(next)
	for name, m := range b.members {
		if next.doors[name] == nil {
			left = append(left, m)
		}
	}
	return left
}

// memberLocked returns the member of a name, which begins with that.
func (b *Balancer) memberLocked(name string) *member {
	if b.members[name] == nil {
		b.members[name] = b.begin(name)
	}
	return b.members[name]
}

// folder returns the folder of a member. Names may have any characters.
func folder(root, name string) string {
	return filepath.Join(root, strings.ReplaceAll(url.PathEscape(name), ".", "%2E"))
}

// recover begins the members that the last process had a log for. Those that are there no
// more give away what is in it.
func (b *Balancer) recover() {
	list, _ := os.ReadDir(b.cfg.Dir) // there is none at the first start
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, entry := range list {
		if name, err := url.PathUnescape(entry.Name()); err == nil && name != "" && entry.IsDir() {
			b.memberLocked(name)
		}
	}
}

// Opened reports whether what is taken survives a crash.
func (b *Balancer) Opened() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, m := range b.members {
		if !m.store.Opened() {
			return false
		}
	}
	return b.now.Load() != nil
}

// Health returns why data do not get to members, or nil, and since when.
func (b *Balancer) Health() (since time.Time, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.problem != nil {
		return time.Time{}, fmt.Errorf("find members: %w", b.problem)
	}
	if p := b.now.Load(); p != nil && len(p.doors) == 0 {
		return time.Time{}, errNobody
	}
	for _, name := range slices.Sorted(maps.Keys(b.members)) {
		m := b.members[name]
		if p := b.now.Load(); p == nil || p.doors[name] == nil {
			continue // others get what it has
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
			s.Name, s.URL = name, m.address
			list = append(list, s)
		}
	}
	return list
}

// History returns the last hour of a member.
func (b *Balancer) History(name string) []status.Point {
	b.mu.Lock()
	defer b.mu.Unlock()
	if m := b.members[name]; m != nil {
		return m.store.History(m.store.Status()[0].Name)
	}
	return nil
}
