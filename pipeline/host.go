package pipeline

import (
	"context"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// An instanceHost creates the instances of a Pipeline, and holds the dependencies that they share.
// Its fields are immutable, except for isShuttingDown.
type instanceHost struct {
	// These fields come from Config.
	env         component.Env
	sendMessage func(node, component string, message []byte)
	handOver    func(ctx context.Context, node, component string, request []byte) error
	ask         func(ctx context.Context, node, component string, request []byte) ([]byte, error)
	memory      *memory.Budget

	collector *componentCollector
	store     *store
	changes   *changeQueue
	loadLock  chanMutex // Pipeline.loadLock, for the rebuild after a panic

	isShuttingDown atomic.Bool
}

// newInstance returns an instance for n that is not built.
func (h *instanceHost) newInstance(n *node) *instance {
	flow := live.NewFlow()
	flow.Ledger().SetRole(n.Kind.Role)
	flow.Ledger().SetIrregular(n.Kind.Traits.Has(component.IsIrregular))

	return &instance{
		host:   h,
		id:     n.id,
		kind:   n.Kind,
		memory: h.memory.NewAccount(),
		flow:   flow,
		done:   make(chan struct{}),
		health: component.Health{State: component.Unknown, Message: "not evaluated yet", Since: time.Now()},
	}
}

// newEnv returns the environment of one generation of i.
func (h *instanceHost) newEnv(i *instance, g *generation) component.Env {
	env := h.env
	env.ID = i.id
	env.Log = env.Log.With("component", i.id)
	env.Dir = filepath.Join(env.Dir, filepath.FromSlash(i.id))
	env.HTTPPath = "/api/v0/component/" + i.id + "/"
	env.Memory = i.memory
	env.Live = &i.live
	env.Flow = i.flow
	env.Stamps = h.store.listAddedLabels
	env.IsShuttingDown = h.isShuttingDown.Load
	env.FindEnded = func(node string, targets []status.TargetRef) []owner.Key { return h.findEnded(i.id, node, targets) }
	env.HaveReceiversListened = h.store.haveReceiversListened

	// These belong to the generation, so that a component that has panicked cannot affect its
	// replacement.
	env.Registry = g.registry
	env.Supervisor = g.supervisor
	env.Export = func(exports any) { i.setExports(g, exports) }

	env.SendMessage = func(node string, message []byte) {
		if h.sendMessage != nil {
			h.sendMessage(node, i.id, message)
		}
	}
	if h.handOver != nil {
		env.HandOver = func(ctx context.Context, node string, request []byte) error {
			return h.handOver(ctx, node, i.id, request)
		}
	}
	if h.ask != nil {
		env.Ask = func(ctx context.Context, node string, request []byte) ([]byte, error) {
			return h.ask(ctx, node, i.id, request)
		}
	}
	return env
}
