package pipeline

import (
	"cmp"
	"time"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// A ComponentState is a snapshot of one component. Secrets in Arguments, Exports and DebugInfo have
// secret types: encode them through syntax or alloyjson, never with %v.
type ComponentState struct {
	ID       string // unique: <module>/<local ID>
	Name     string // prometheus.scrape
	Label    string
	LocalID  string // unique in the module
	ModuleID string // "" for the root

	// The slices are shared and must not be modified.
	ReferencesTo  []string // local IDs that the arguments refer to
	ReferencedBy  []string // local IDs that refer to this one
	DataFlowTo    []string // local IDs that this component sends data to
	ModuleIDs     []string // modules that this component instantiates
	Health        component.Health
	Arguments     any // struct with alloy tags, or map[string]any of a module's arguments; nil before evaluation
	Exports       any // likewise
	HasHandler    bool
	Data          string // its data type as named in the HTTP API; "" if unspecified
	Passed        int64  // items processed since it was built
	debug         component.Running
	instanceBuilt bool

	// UnhealthySince is when the component became unhealthy, whereas Health.Since may advance with each
	// report. It is zero in other states, and for modules and foreach blocks.
	UnhealthySince time.Time
}

// DebugInfo returns the component's internal state, or nil. It may be slow.
func (s ComponentState) DebugInfo() any {
	if !s.instanceBuilt {
		return nil
	}
	return s.debug.DebugInfo()
}

// Components returns the components of all modules, in evaluation order. It takes linear time.
func (p *Pipeline) Components() []ComponentState { return p.store.listStates() }

// listStates implements Pipeline.Components.
func (st *store) listStates() []ComponentState {
	t := st.currentTree()
	nodes := t.listComponents()
	out := make([]ComponentState, len(nodes))
	for i, n := range nodes {
		out[i] = st.snapshotNode(t, n)
	}
	return out
}

// Component returns the component with the given ID, or false.
func (p *Pipeline) Component(id string) (ComponentState, bool) {
	t := p.store.currentTree()
	if n := t.byID(id); n != nil && n.isComponent() {
		return p.store.snapshotNode(t, n), true
	}
	return ComponentState{}, false
}

// snapshotNode returns a snapshot of n, which is in t.
func (st *store) snapshotNode(t *tree, n *node) ComponentState {
	l := t.links()[n]
	s := ComponentState{
		ID:           n.id,
		Name:         n.Name,
		Label:        n.Label,
		LocalID:      n.Node.ID(),
		ModuleID:     n.frame.id,
		ReferencesTo: l.referencesTo,
		ReferencedBy: l.referencedBy,
		DataFlowTo:   l.dataFlowTo,
	}
	for _, f := range n.children {
		s.ModuleIDs = append(s.ModuleIDs, f.id)
	}

	if n.inst != nil {
		st.fillInstanceState(n.inst, &s)
		s.UnhealthySince = st.trackUnhealthy(n.inst, s.Health)
		return s
	}

	s.Exports = st.loadExports(n)

	st.mu.Lock()
	defer st.mu.Unlock()

	s.Arguments = n.value
	switch misuse := findBoundaryMisuse(n); {
	case misuse != "":
		s.Health = component.Health{State: component.Unhealthy, Message: misuse}
	case n.loop != nil && n.loop.problem != "" && n.evalError == "":
		s.Health = component.Health{State: component.Unhealthy, Message: n.loop.problem}
		s.Health.Extent.Local = n.loop.invalid
	case n.evalError != "":
		s.Health = component.Health{State: component.Unhealthy, Message: n.evalError}
	case n.pending != "":
		s.Health = component.Health{State: component.Unhealthy, Message: formatWaitMessage(n)}
	default:
		s.Health = component.Health{State: component.Healthy, Message: "evaluated"}
	}
	s.Health.Since = t.createdAt
	return s
}

// trackUnhealthy records the health of i, and returns when it became unhealthy, or zero.
func (st *store) trackUnhealthy(i *instance, h component.Health) time.Time {
	st.mu.Lock()
	defer st.mu.Unlock()

	if h.State != component.Unhealthy {
		i.unhealthySince = time.Time{}
	} else if i.unhealthySince.IsZero() {
		i.unhealthySince = h.Since
	}
	return i.unhealthySince
}

// formatWaitMessage returns the health message of a pending node.
func formatWaitMessage(n *node) string {
	if n.itemError != "" {
		return n.itemError
	}
	if n.evalError != "" {
		return "waiting for " + n.pending + ": " + n.evalError
	}
	return "waiting for " + n.pending
}

// fillInstanceState copies the state of i to s.
func (st *store) fillInstanceState(i *instance, s *ComponentState) {
	st.mu.Lock()
	evalError := i.evalError
	defect := i.defect
	s.Health = i.health
	s.Arguments = i.args
	s.Exports = i.exports
	s.debug = i.running
	s.instanceBuilt = i.built
	s.Data = i.kind.Data
	s.Passed = i.flow.Count()
	st.mu.Unlock()

	if _, isImport := s.Exports.(importContent); isImport {
		s.Exports = nil
	}
	if !s.instanceBuilt {
		s.Health = cmp.Or(defect, evalError, s.Health)
		return
	}

	// These calls enter the component, so they are made without the lock.
	s.HasHandler = s.debug.Handler() != nil
	if own, ok := s.debug.Health(); ok && s.Health.State == component.Healthy {
		s.Health = own
		if s.Health.Since.IsZero() {
			s.Health.Since = time.Now()
		}
	}

	s.Health = addPanics(s.Health, i.loadPanics())
	s.Health = addRejections(s.Health, i.memory.LoadRejections())
	if !evalError.Since.IsZero() && s.Health.State < component.Unhealthy {
		s.Health = evalError
	}
	if s.Health.State != component.Exited {
		s.Health = cmp.Or(defect, s.Health) // it is the cause of other failures
	}
}
