package pipeline

import (
	"cmp"
	"errors"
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
//
// If names are shifted or swapped, an ID is reassigned: it stays, but names another component. Its directory is first
// set aside under a free ID, which makes the rest an ordinary rename. See also stage_reassign.go.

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

// hasChanged reports whether n, which has stored data and has not started, may be another component than before.
func (r *runner) hasChanged(n *node, profiles profiler) bool {
	if n.isWriter() {
		return r.matchStored(n.id, n, profiles) != account.Same
	}
	old := r.register.FindProfile(n.id)
	return old.Whole != 0 && !slices.Equal(old.Inputs, profiles.describe(n).Inputs)
}

func (n *node) isWriter() bool {
	return n.Kind.Traits.Has(component.StoresQueue) && n.Kind.Role == accounting.RoleWriter
}

// listVanished returns the IDs with stored data that t lacks. old is the tree whose components have yet to stop,
// or nil.
func (r *runner) listVanished(old, t *tree) []string {
	waiting := r.host.store.listWaiting(t)
	return slices.DeleteFunc(r.register.ListCandidates(), func(id string) bool {
		mayReturn := slices.ContainsFunc(waiting, func(prefix string) bool { return strings.HasPrefix(id, prefix) })
		return t.byID(id) != nil || mayReturn || !r.mayHaveFiles(old, id)
	})
}

func (r *runner) mayHaveFiles(old *tree, id string) bool {
	return old.byID(id) != nil || r.register.HasFiles(id)
}

// findPredecessors returns, by ID, the components whose directories those of t take over, and the reassigned IDs.
func (r *runner) findPredecessors(old, t *tree) (predecessors map[string]string, reassigned []string) {
	profiles := profiler{}
	var appeared, changed []string
	for _, n := range t.nodes {
		switch {
		case !n.storesData() || n.inst.cancel != nil || r.host.env.Dir == "":
		case r.register.IsNew(n.id):
			appeared = append(appeared, n.id)
		case !r.hasChanged(n, profiles):
		case r.mayHaveFiles(old, n.id):
			changed = append(changed, n.id)
		default:
			appeared = append(appeared, n.id)
		}
	}
	if len(appeared)+len(changed) == 0 {
		return nil, nil
	}

	candidates := slices.Concat(r.listVanished(old, t), changed)
	predecessors = succession.Pair(candidates, slices.Concat(appeared, changed), func(from, to string) int {
		if rename.FindFamily(from) != rename.FindFamily(to) {
			return 0
		}
		n := t.byID(to)
		return r.register.Rate(from, to, profiles.describe(n), r.matchStored(from, n, profiles))
	})
	reassigned = slices.DeleteFunc(changed, func(id string) bool { return predecessors[id] == id })

	// A component that waits for its arguments is paired again once it has them.
	maps.DeleteFunc(predecessors, func(to, from string) bool { return to == from || !t.byID(to).inst.built })
	return predecessors, reassigned
}

// matchStored returns how well n matches the data in the directory of the component id.
func (r *runner) matchStored(id string, n *node, profiles profiler) account.Match {
	w, hasAccount := n.inst.running.As[interface{ MatchStored(string) account.Match }]()
	switch {
	case n.isWriter() && hasAccount:
		return w.MatchStored(r.register.Dir(id))
	case n.isWriter() && n.inst.built:
		return account.Foreign
	case !n.isWriter() && slices.Equal(r.register.FindProfile(id).Inputs, profiles.describe(n).Inputs):
		return account.Same
	}
	return account.Unknown // it may yet prove to be the successor
}

// replaceComponents stops the components of old, which may be nil, that t lacks. It gives their directories to
// their successors, and starts the new components that have dependants.
func (r *runner) replaceComponents(old, t *tree) {
	predecessors, reassigned := r.findPredecessors(old, t)

	leaving := map[string]*instance{}
	for _, id := range slices.AppendSeq(slices.Clone(reassigned), maps.Values(predecessors)) {
		leaving[id] = r.stopping[id]
		if n := old.byID(id); n != nil {
			leaving[id] = n.inst
		}
		if leaving[id] != nil {
			leaving[id].hasSuccessor.Store(true)
		}
	}

	// Running components may already send data to a successor, so it does not wait for other components.
	var moves sync.WaitGroup
	moves.Go(func() {
		aside := r.setAside(t, reassigned, leaving)
		for to, from := range predecessors {
			moves.Go(func() {
				if source, ok := aside[from]; ok || t.byID(from) == nil {
					r.moveDirectory(leaving[from], cmp.Or(source, from), to)
				}
				if n := t.byID(to); len(t.dependants[n]) > 0 {
					r.startInstance(n.inst)
				}
			})
		}
	})

	r.startComponents(t, func(n *node) bool {
		awaitsMove := predecessors[n.id] != "" || slices.Contains(reassigned, n.id)
		return len(t.dependants[n]) > 0 && !awaitsMove
	})
	r.stopRemoved(old, t)
	moves.Wait()
	r.saveRegister(t)
}

// setAside frees the directories of reassigned IDs, and returns the IDs that then have their files.
func (r *runner) setAside(t *tree, ids []string, leaving map[string]*instance) map[string]string {
	aside := map[string]string{}
	for _, id := range ids {
		var free string
		err := r.waitForPredecessor(leaving[id])
		if err == nil {
			free, err = r.register.SetAside(id)
		}
		if err == nil {
			aside[id] = free
			continue
		}

		// It must not use the data of the other component.
		inst := t.byID(id).inst
		inst.stop()
		inst.markExitedEarly("cannot set aside the data of the component that had this name: " + err.Error())
	}
	return aside
}

// waitForPredecessor waits until a component has stopped. It is nil after a restart.
func (r *runner) waitForPredecessor(i *instance) error {
	if i != nil && !i.waitForExit(r.host.env.Drain+2*stopGracePeriod) {
		return errors.New("it has not stopped")
	}
	return nil
}

// moveDirectory waits for the predecessor, and moves its directory.
func (r *runner) moveDirectory(predecessor *instance, from, to string) {
	err := r.waitForPredecessor(predecessor)
	if err == nil {
		err = r.register.Move(from, to)
	}

	log := r.host.env.Log.With("component", to, "former", from)
	if err != nil {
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
