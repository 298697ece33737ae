package pipeline

import (
	"maps"
	"slices"

	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/pipeline/rename"
)

// stageWithSuccessors stages the configuration such that no running component is updated if its ID is reassigned:
// an update would send its queue to the tenant of another. Only a component that is built shows its account, so
// this takes up to three attempts:
//
//  1. The first finds the components that change together with another of their type. Usually there are none.
//  2. The second builds these anew, and pairs them as after a restart.
//  3. The third builds only those anew whose IDs have proved to be reassigned.
func (p *Pipeline) stageWithSuccessors(s *stage) {
	s.stageRoot()
	for _, listIDs := range []func() []string{s.listContested, s.listReassigned} {
		if len(s.ds) > 0 {
			return
		}

		replaced := s.addChangedInputs(listIDs())
		if maps.Equal(replaced, s.replaced) {
			return
		}

		s.discard()
		next := p.newStage(s.rootSources)
		next.readsFiles = s.readsFiles
		next.replaced = replaced
		*s = *next
		s.stageRoot()
	}
}

// listContested returns the running components with stored data that change while another of their family changes,
// appears or vanishes.
func (s *stage) listContested() (ids []string) {
	changes := map[string]int{} // by family
	for _, id := range s.runner.listVanished(s.store.currentTree(), s.tree) {
		changes[rename.FindFamily(id)]++
	}

	profiles := profiler{}
	updated := s.findUpdated()
	for _, n := range s.tree.nodes {
		switch {
		case !n.storesData():
		case n.inst.cancel == nil:
			changes[rename.FindFamily(n.id)]++
		case updated[n] || profiles.describe(n).Whole != s.runner.register.FindProfile(n.id).Whole:
			changes[rename.FindFamily(n.id)]++
			ids = append(ids, n.id)
		}
	}
	return slices.DeleteFunc(ids, func(id string) bool { return changes[rename.FindFamily(id)] < 2 })
}

func (s *stage) listReassigned() []string {
	_, ids := s.runner.findPredecessors(s.store.currentTree(), s.tree)
	return ids
}

func (s *stage) findUpdated() map[*node]bool {
	updated := map[*node]bool{}
	for _, u := range s.updates {
		updated[u.n] = true
	}
	return updated
}

// addChangedInputs returns ids and the changing components whose exports they read, such as paths or tokens. Running
// ones would still export the values for the former owner of the name.
func (s *stage) addChangedInputs(ids []string) map[string]bool {
	replaced := map[string]bool{}
	updated := s.findUpdated()
	changes := map[*node]bool{} // of the nodes that have been visited

	var visit func(n *node) bool
	visit = func(n *node) bool {
		if _, isVisited := changes[n]; isVisited {
			return changes[n]
		}

		changes[n] = updated[n] || s.replaced[n.id]
		for _, d := range n.dependencies {
			if !d.receivesItems() && visit(d) {
				changes[n] = true
			}
		}
		if changes[n] && n.Role == graph.Component {
			replaced[n.id] = true
		}
		return changes[n]
	}

	for _, id := range ids {
		visit(s.tree.byID(id))
		replaced[id] = true
	}
	return replaced
}
