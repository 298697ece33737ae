package pipeline

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/succession"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/pipeline/rename"
)

// A component's ID names its directory, so the directory moves when the ID changes:
//
//	pair ─► the predecessor stops, without a drain ─► move ─► the successor starts ─► save the register
//
// This happens only in a commit that can no longer fail. The move is one rename(2), and the register still
// lists the predecessor until then, so the next start repeats what a crash has interrupted.

// storesData reports whether n is a component with a directory that a successor can continue.
func (n *node) storesData() bool {
	const traits = component.StoresQueue | component.StoresPositions | component.StoresState
	return n.inst != nil && n.Kind.Traits.Has(traits)
}

// isIncomplete reports whether the ID of n may be that of components that are not known or built yet.
func (st *store) isIncomplete(n *node) bool {
	awaitsItems := n.Role == graph.Foreach && st.findMissingExport(n, false) != ""
	awaitsModule := n.Role == graph.Custom && len(n.children) == 0
	return awaitsItems || awaitsModule || n.pending != ""
}

// listWaiting returns the prefixes of the IDs that t may still get.
func (st *store) listWaiting(t *tree) (prefixes []string) {
	for _, n := range t.listComponents() {
		if st.isIncomplete(n) {
			prefixes = append(prefixes, n.id+"/")
		}
	}
	return prefixes
}

// findPredecessors returns, by ID, the vanished components that new ones of t replace. old is the tree whose
// components have yet to stop, or nil.
func (r *runner) findPredecessors(old, t *tree) map[string]string {
	var appeared []string
	for _, n := range t.nodes {
		if n.storesData() && n.inst.cancel == nil && r.register.IsNew(n.id) {
			appeared = append(appeared, n.id)
		}
	}
	if len(appeared) == 0 {
		return nil
	}

	waiting := r.host.store.listWaiting(t)
	vanished := slices.DeleteFunc(r.register.ListCandidates(), func(id string) bool {
		mayReturn := slices.ContainsFunc(waiting, func(prefix string) bool { return strings.HasPrefix(id, prefix) })
		mayHaveFiles := old.byID(id) != nil || r.register.HasFiles(id)
		return t.byID(id) != nil || mayReturn || !mayHaveFiles
	})

	profiles := profiler{}
	predecessors := succession.Pair(vanished, appeared, func(from, to string) int {
		if !rename.MayReplace(from, to) {
			return 0
		}
		n := t.byID(to)
		return r.register.Rate(from, to, profiles.describe(n), r.matchAccount(from, n))
	})

	// A component that waits for its arguments is paired again once it has them.
	maps.DeleteFunc(predecessors, func(to, _ string) bool { return !t.byID(to).inst.built })
	return predecessors
}

// matchAccount returns whether n may send the data in the directory of the component id.
func (r *runner) matchAccount(id string, n *node) account.Match {
	isWriter := n.Kind.Traits.Has(component.StoresQueue) && n.Kind.Role == accounting.RoleWriter
	if !isWriter {
		return account.Same
	}

	if w, ok := n.inst.running.As[interface{ MatchStored(string) account.Match }](); ok {
		return w.MatchStored(r.register.Dir(id))
	}
	if !n.inst.built {
		return account.Unknown // it may yet prove to be the successor
	}
	return account.Foreign
}

// replaceComponents stops the components of old, which may be nil, that t lacks. It gives their directories to
// their successors, and starts the new components that have dependants.
func (r *runner) replaceComponents(old, t *tree) {
	predecessors := r.findPredecessors(old, t)

	// Running components may already send data to a successor, so it does not wait for other components.
	var moves sync.WaitGroup
	for to, from := range predecessors {
		predecessor := r.stopping[from]
		if n := old.byID(from); n != nil {
			predecessor = n.inst
		}
		if predecessor != nil {
			predecessor.hasSuccessor.Store(true)
		}

		n := t.byID(to)
		moves.Go(func() {
			r.moveDirectory(predecessor, from, to)
			if len(t.dependants[n]) > 0 {
				r.startInstance(n.inst)
			}
		})
	}

	r.startComponents(t, func(n *node) bool { return len(t.dependants[n]) > 0 && predecessors[n.id] == "" })
	r.stopRemoved(old, t)
	moves.Wait()
	r.saveRegister(t)
}

// moveDirectory waits for the predecessor, which is nil after a restart, and moves its directory.
func (r *runner) moveDirectory(predecessor *instance, from, to string) {
	log := r.host.env.Log.With("component", to, "former", from)
	if predecessor != nil && !predecessor.waitForExit(r.host.env.Drain+2*stopGracePeriod) {
		log.Error("cannot take over the stored data of a renamed component: it has not stopped")
		return
	}

	if err := r.register.Move(from, to); err != nil {
		log.Error("cannot take over the stored data of a renamed component", "err", err)
		return
	}
	log.Info("took over the stored data of a renamed component")
}

// saveRegister records the components of t for the next load.
func (r *runner) saveRegister(t *tree) {
	profiles := profiler{}
	running := map[string]rename.Profile{}
	for _, n := range t.nodes {
		if n.storesData() && n.inst.built {
			running[n.id] = profiles.describe(n)
		}
	}

	isComplete := len(r.host.store.listWaiting(t)) == 0
	if err := r.register.Save(running, isComplete, time.Now()); err != nil {
		r.host.env.Log.Warn("cannot record the components; a restart that renames several may leave their data", "err", err)
	}
}
