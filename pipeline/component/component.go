// Package component defines components and the environment that the collector provides to them.
//
// A Kind describes a component type, such as prometheus.scrape: its name, arguments, exports and
// constructor. components.All lists every Kind. The pipeline evaluates a configuration block to the
// Kind's arguments, builds an instance, runs it, updates it when its arguments change, and stops
// it.
//
// The lifecycle of an instance:
//
//	build(Env, args) ─► Run(ctx) … Update(args) … ctx is cancelled ─► Run returns
//
// Invariant: build and Update do not block on the network and start no goroutines. Run starts them
// with package supervise, and waits for them before it returns.
//
// Invariant: calls to Update are never concurrent, but may happen before and during Run. An Update
// that returns an error has no effect.
package component

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"reflect"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/listener"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/quarantine"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// An Instance is a running component with arguments of type A.
type Instance[A any] interface {
	// Run runs the component until ctx is cancelled, then finishes in-flight work and returns nil.
	// An error before that makes the component unhealthy ("exited").
	Run(ctx context.Context) error

	// Update replaces the arguments.
	Update(args A) error
}

// Optional interfaces of an Instance.
type (
	// A Healther reports its own health while it runs.
	Healther interface{ Health() Health }

	// A Debugger shows its internal state on the component page. The value is a struct with alloy
	// tags, like arguments; secrets must have a secret type.
	Debugger interface{ DebugInfo() any }

	// A Server serves HTTP requests under /api/v0/component/<ID>/. The prefix is stripped.
	Server interface{ Handler() http.Handler }

	// A Primer has a prerequisite for its share of the cluster's work, such as its first targets or
	// an open queue. A starting node does not participate while Primed is false on it and true on a
	// peer. Once a node participates, only its starting peers use the result.
	Primer interface{ Primed() bool }

	// A SharedDiscoverer may watch only the pods that this node needs. Otherwise its status is zero.
	SharedDiscoverer interface {
		SharingStatus() owner.SharingStatus
	}

	// A Listener opens ports. The process is not ready before HasStarted has returned true, which
	// it does after the first attempt to open each port, even a failed one.
	Listener interface{ HasStarted() bool }

	// A MessageReceiver receives the messages that the instance with the same ID on another node
	// sends with Env.SendMessage. ReceiveMessage must not block; from is the sender's node name.
	// The sender may run a different version of divvy.
	MessageReceiver interface {
		ReceiveMessage(from string, message []byte)
	}

	// A BacklogReceiver stores the undelivered data that the instance of the same ID on another
	// node passes to Env.HandOver. That node is a member of the cluster.
	BacklogReceiver interface {
		ReceiveBacklog(ctx context.Context, request []byte) error
	}

	// An Answerer responds to the requests that the instance with the same ID on another node passes
	// to Env.Ask. That node, from, is a member of the cluster. Answer may retain the request.
	Answerer interface {
		Answer(ctx context.Context, from string, request []byte) ([]byte, error)
	}

	// An Insertable needs to know if a reload gives it the data of components that already run.
	// NoteInserted is then called once, before that data arrives.
	Insertable interface{ NoteInserted() }

	// A Noter has a state that users should know of, but that is no problem. Notes returns
	// sentences for the status of the fleet.
	Noter interface{ Notes() []string }
)

// ErrNoComponent is the error of Env.Ask if the node has responded that its configuration lacks the
// component, or that its version has no such requests.
var ErrNoComponent = errors.New("the node does not have the component")

// Stamper is implemented by the arguments of a component that adds labels to all data that it
// sends, such as external labels.
type Stamper interface{ Stamps() map[string]string }

// Env holds the dependencies that the collector provides to an instance. Each is a plain field that
// needs no lookup by name or type assertion.
type Env struct {
	ID       string // e.g. prometheus.scrape.default; unique in the process
	Log      *slog.Logger
	Dir      string                // private to the instance; created on first use
	Registry prometheus.Registerer // adds component_id and component_path; cleared when the instance stops

	// Export replaces the instance's exports and schedules the re-evaluation of its dependants. Any
	// goroutine may call it, during or after build. It does not block.
	Export func(exports any)

	Self  string                 // this node's name in View
	View  *cell.Cell[owner.View] // cluster membership
	Lease *schedule.Lease        // how long View is valid; nil means indefinitely

	// Quarantine sets the targets aside that end the process. It may be nil.
	Quarantine *quarantine.Quarantine

	// Sharing provides shared discovery with the pods that this node needs. It is nil without a
	// cluster.
	Sharing *owner.HostWatcher

	// SendMessage sends a message to the instance with the same ID on another node: see
	// MessageReceiver. It does not block, and the message may be lost. Without a cluster it is a
	// no-op.
	SendMessage func(node string, message []byte)

	// SendUpdate is like SendMessage for the instance with the given ID, but replaces an unsent message with
	// the same subject. It may be nil.
	SendUpdate func(node, id, subject string, message []byte)

	// IsOverloaded reports whether the cluster is too large and too slow for avoidable messages to all
	// nodes. It may be nil.
	IsOverloaded func() bool

	// ListStarved returns the nodes that are known to be paused repeatedly. It may be nil.
	ListStarved func() []string

	// HandOver passes a request to the instance of the same ID on another node, and returns its
	// error: see BacklogReceiver. It is nil if backlogs stay on their nodes. HandOverTimeout
	// bounds all such calls at shutdown together.
	HandOver        func(ctx context.Context, node string, request []byte) error
	HandOverTimeout time.Duration

	// Ask passes a request of up to 1,000 KiB to the instance with the same ID on another node, and
	// returns its response: see Answerer. It does not retain the request. It is nil without a cluster.
	Ask func(ctx context.Context, node string, request []byte) ([]byte, error)

	// FindEnded returns the keys of the instance's targets whose series no Continuer of a node continues. "" is
	// this node. It may block for seconds, and may be nil.
	FindEnded func(node string, targets []status.TargetRef) []owner.Key

	// IsShuttingDown reports whether all components are stopping. If it is false when the context of
	// Run is done, only this instance ends. It may be nil.
	IsShuttingDown func() bool

	// IsReady reports whether /-/ready responds with 200. It must not be called during build. If it
	// is nil, the process counts as ready.
	IsReady func() bool

	// HaveReceiversListened reports whether each OpenTelemetry receiver has opened its ports at least once.
	// IsReady only requires an attempt. It must not be called during build, and may be nil.
	HaveReceiversListened func() bool

	// IsPprofDisabled says that the process must not serve its own profiles.
	IsPprofDisabled bool

	// Hosts are the names by which clients may address the ports that show divvy's own state.
	Hosts listener.Hosts

	// IsTrial says that the instance gets a given input and is then stopped, as in divvy try. An
	// instance that writes periodically writes its results when it stops, and a source may skip old logs.
	IsTrial bool

	// ReplayTime returns the time in Unix ns at which the current input was recorded, from which its
	// age is measured. It is nil unless recorded data is replayed.
	ReplayTime func() int64

	// Leaving is closed when the node begins to leave the cluster, before the components stop. It
	// may be nil.
	Leaving <-chan struct{}

	// OrderTimeout is how long data waits for the older data of an inactive peer; 0: the default.
	OrderTimeout time.Duration

	// MinInterval returns the shortest interval of all shared targets, or 0 if it is unknown. The
	// value may be a few seconds old. MinInterval does not block, and may be nil.
	MinInterval func() time.Duration

	// Reaches reports whether messages can reach the node. If it is nil, no node is reachable.
	Reaches func(node string) bool

	// Host returns the address of any node, including this one, without a port, or "" if the
	// address is unknown or the node has left. It is nil without a cluster.
	Host func(node string) string

	// Dial connects like net.Dialer.DialContext, and to the collector itself
	// for MemoryAddr.
	Dial       func(ctx context.Context, network, addr string) (net.Conn, error)
	MemoryAddr string // in-memory host:port of our HTTP server: divvy.internal:12345
	HTTPPath   string // path prefix of a Server: /api/v0/component/<ID>/

	// Stamps maps each label that a Stamper adds to the ID of one component that adds it. data
	// selects the data type, and is a constant of package live.
	Stamps func(data string) map[string]string

	// Live publishes the instance's data for live debugging, and Flow counts it: see Kind.Shows.
	// Both are safe to use when nil.
	Live *live.Feed
	Flow *live.Flow

	// Memory admits allocations whose size depends on external input. A nil account has no limit.
	Memory *memory.Account

	// Supervisor receives the panics of the instance. The context of Run carries it too. It may be nil.
	Supervisor *supervise.Supervisor

	Gatherer prometheus.Gatherer // the collector's own metrics
	Drain    time.Duration       // how long Run may deliver pending data after ctx is cancelled
}

// Health is the state of an instance.
type Health struct {
	State   HealthState
	Message string
	Since   time.Time      // when the state was reported
	Code    condition.Code // why the component is unhealthy or has exited early; empty: only Message says that

	Extent condition.Extent // the failing items that make it unhealthy; zero: it fails as a whole
}

// HealthState is one of the four states that a component can be in.
type HealthState uint8

// States of a component.
const (
	Unknown   HealthState = iota // not evaluated yet
	Healthy                      // built and running
	Unhealthy                    // not working; Message has the reason
	Exited                       // Run has returned
)

// String returns the name of the state in the HTTP API.
func (s HealthState) String() string {
	return [...]string{"unknown", "healthy", "unhealthy", "exited"}[s]
}

// Stability is the maturity of a component type. --stability.level sets the minimum.
type Stability uint8

// Stability levels, from least to most stable.
const (
	Experimental Stability = iota
	PublicPreview
	GenerallyAvailable
)

// String returns the name of the level on the command line.
func (s Stability) String() string {
	return [...]string{"experimental", "public-preview", "generally-available"}[s]
}

// A Kind is a component type.
type Kind struct {
	Name      string
	Stability Stability
	Arguments func() reflect.Type // struct with alloy tags; created on first use
	Exports   reflect.Type        // struct with alloy tags; nil if there are none
	Data      string              // data type published to Env.Live: a constant of package live, or "" for none

	Role   accounting.Role // its position on the way of items: see As
	Traits Traits          // its other properties, such as the effects of renaming it

	IsRemote   bool // its export is fetched, and its users wait for the first one
	OpensPorts bool // its instances are Listeners
	IsMissing  bool // this build lacks it, so its errors do not depend on the machine

	Check func(args any) error // see Derived; nil if the arguments validate themselves

	// Lint finds valid arguments that are probably not intended. It may be nil.
	Lint func(args any) []ArgumentError

	// LintUsage is like Lint, for findings that depend on other components. id lacks the path of the
	// module, and isMentioned reports whether any file of the configuration has a text.
	LintUsage func(args any, id string, isMentioned func(text string) bool) []ArgumentError

	// CachesCredentials reports whether an instance reads the credential files in args only when it is
	// built or updated. The pipeline then updates it when they change. Nil means false.
	CachesCredentials func(args any) bool

	// Signals lists the signals that an OpenTelemetry input accepts, by their names in the output
	// block. Nil means all signals.
	Signals []string

	build       func(env Env, args any) (any, error)
	update      func(instance, args any) error
	findDefects func(args any) []Defect // additional checks for FindDefects; may be nil
}

// None is the type of a Kind's exports when it has none.
type None struct{}

// Of describes the kind name with arguments A and exports X, built by build.
// A is decoded from its block; *A may be a syntax.Defaulter and Validator.
func Of[A, X any](name string, build func(Env, A) (Instance[A], error)) Kind {
	k := Kind{
		Name:      name,
		Stability: GenerallyAvailable,
		Arguments: reflect.TypeFor[A],
		Exports:   reflect.TypeFor[X](),
		build:     func(env Env, args any) (any, error) { return build(env, args.(A)) },
		update:    func(instance, args any) error { return instance.(Instance[A]).Update(args.(A)) },
	}

	if k.Exports == reflect.TypeFor[None]() {
		k.Exports = nil
	}
	return k
}

// As returns a copy of k with the given role and additional traits. Every component type needs a role.
func (k Kind) As(role accounting.Role, traits ...Traits) Kind {
	k.Role = role
	for _, t := range traits {
		k.Traits |= t
	}
	return k
}

// At returns a copy of k with stability level s.
func (k Kind) At(s Stability) Kind {
	k.Stability = s
	return k
}

// Shows returns a copy of k whose instances publish data of the given type to Env.Live and count it
// in Env.Flow.
func (k Kind) Shows(data string) Kind {
	k.Data = data
	return k
}

// Fetches returns a copy of k whose users wait for its first export.
func (k Kind) Fetches() Kind {
	k.IsRemote = true
	return k
}

// Listens returns a copy of k whose instances open ports.
func (k Kind) Listens() Kind {
	k.OpensPorts = true
	return k
}

// WatchCredentials returns a copy of k whose instances are updated when their credential files change.
func (k Kind) WatchCredentials() Kind {
	k.CachesCredentials = func(any) bool { return true }
	return k
}

// Translate returns a copy of k with a different name, whose exports are transformed by f.
func (k Kind) Translate(name string, f func(exports any) any) Kind {
	build := k.build
	k.Name = name

	k.build = func(env Env, args any) (any, error) {
		export := env.Export
		env.Export = func(exports any) { export(f(exports)) }
		return build(env, args)
	}
	return k
}

// Manual returns the URL of a component type's reference page. The binary embeds the same page: see
// package docs.
func Manual(kind string) string {
	return "https://github.com/divvy-collector/divvy/blob/main/docs/reference/" + kind + ".md"
}

// A Running is a type-erased Instance.
type Running struct {
	kind     Kind
	instance any
}

// Build creates an instance; args is a value of type k.Arguments().
func (k Kind) Build(env Env, args any) (Running, error) {
	instance, err := k.build(env, args)
	if err != nil {
		return Running{}, err
	}
	return Running{kind: k, instance: instance}, nil
}

// Run runs the instance: see Instance.
func (r Running) Run(ctx context.Context) error {
	runner, ok := r.instance.(interface{ Run(context.Context) error })
	if !ok {
		panic(fmt.Sprintf("BUG: %s does not run", r.kind.Name))
	}
	return runner.Run(ctx)
}

// Update replaces the arguments: see Instance.
func (r Running) Update(args any) error { return r.kind.update(r.instance, args) }

// Health returns the health that the instance reports, or false if it is not a Healther.
func (r Running) Health() (Health, bool) {
	if h, ok := r.instance.(Healther); ok {
		return h.Health(), true
	}
	return Health{}, false
}

// Primed reports whether the instance is ready for its share of the work: see Primer.
func (r Running) Primed() bool {
	p, ok := r.instance.(Primer)
	return !ok || p.Primed()
}

// HasStarted reports whether the instance has tried to open its ports: see Listener.
func (r Running) HasStarted() bool {
	l, ok := r.instance.(Listener)
	return !ok || l.HasStarted()
}

// ReceiveMessage passes a message from another node to the instance if it is a MessageReceiver.
func (r Running) ReceiveMessage(from string, message []byte) {
	if instance, ok := r.instance.(MessageReceiver); ok {
		instance.ReceiveMessage(from, message)
	}
}

// ReceiveBacklog passes a request from another node to the instance: see BacklogReceiver.
func (r Running) ReceiveBacklog(ctx context.Context, request []byte) error {
	if b, ok := r.instance.(BacklogReceiver); ok {
		return b.ReceiveBacklog(ctx, request)
	}
	return fmt.Errorf("%s does not accept a backlog", r.kind.Name)
}

// DebugInfo returns the internal state of the instance, or nil.
func (r Running) DebugInfo() any {
	if d, ok := r.instance.(Debugger); ok {
		return d.DebugInfo()
	}
	return nil
}

// Handler returns the HTTP handler of the instance, or nil.
func (r Running) Handler() http.Handler {
	if s, ok := r.instance.(Server); ok {
		return s.Handler()
	}
	return nil
}
