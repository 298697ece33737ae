package pipeline

import (
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// This file records in the ledgers how a reload changes the paths of data, so that they can find a
// pipeline that has stopped delivering.

// recordReload marks the ledgers of the components that the staged configuration adds or changes, and of
// those that get data from them. The caller must hold loadLock.
func (s *stage) recordReload(running *tree, now time.Time) {
	isAffected := map[*node]bool{}
	for _, u := range s.updates {
		isAffected[u.n] = true
	}

	// Targets flow from dependencies, which come first, and other data flows to them.
	changesInput := func(d *node) bool { return isAffected[d] && !d.exportsReceiver() }
	for _, n := range s.tree.nodes {
		isAffected[n] = isAffected[n] || running.byID(n.id) == nil || slices.ContainsFunc(n.dependencies, changesInput)
	}

	for _, n := range slices.Backward(s.tree.nodes) {
		if !isAffected[n] {
			continue
		}

		for _, d := range n.dependencies {
			mayReceive := d.exportsReceiver() || d.inst == nil // a module passes on receivers
			isAffected[d] = isAffected[d] || mayReceive
		}
		if n.inst != nil {
			n.inst.flow.Ledger().NoteReload(now)
		}
	}
}

// expectItems marks the ledgers of the sources that the staged configuration changes, directly or
// through the components that provide their targets. The caller must hold loadLock.
func (s *stage) expectItems(now time.Time) {
	isChanged := map[*node]bool{}
	for _, u := range s.updates {
		isChanged[u.n] = true
	}

	changesInput := func(d *node) bool { return isChanged[d] && !d.exportsReceiver() }
	for _, n := range s.tree.nodes { // dependencies come first
		isChanged[n] = isChanged[n] || slices.ContainsFunc(n.dependencies, changesInput)
		if !isChanged[n] || n.inst == nil || n.exportsReceiver() {
			continue
		}

		if _, forwards := countReceivers(n.inst.args); forwards {
			n.inst.flow.Ledger().ExpectItems(now)
		}
	}
}

// recordCutOffs marks the ledgers of the components whose data once reached a writer, and no longer
// does. Of a chain of such components it marks the last. The caller must hold loadLock.
func (t *tree) recordCutOffs(now time.Time) {
	isDeadEnd := map[*node]bool{}
	isExplained := map[*node]bool{} // the node is marked, or a node after it

	hasSender := map[*node]bool{}
	for _, n := range t.nodes {
		for _, r := range n.listReceivers() {
			hasSender[r] = true
		}
	}

	for _, n := range t.nodes { // receivers come first
		if n.inst == nil {
			continue
		}
		count, forwards := countReceivers(n.inst.args)
		if !forwards {
			continue
		}

		deadEnds := slices.DeleteFunc(n.listReceivers(), func(r *node) bool { return !isDeadEnd[r] })
		isDeadEnd[n] = len(deadEnds) >= count
		n.inst.hasReachedWriter = n.inst.hasReachedWriter || !isDeadEnd[n]
		onlyLendsRules := n.Kind.Traits.Has(component.HasRules) && !hasSender[n]
		n.inst.isUnconnected.Store(count == 0 && !n.inst.hasReachedWriter && !onlyLendsRules)
		isExplained[n] = slices.ContainsFunc(deadEnds, func(r *node) bool { return isExplained[r] })

		reason := ""
		if isDeadEnd[n] && n.inst.hasReachedWriter && !isExplained[n] {
			reason = describeDeadEnd(deadEnds)
			isExplained[n] = true
		}
		n.inst.flow.Ledger().SetCutOff(reason, now)
	}
}

// ListUnconnected returns the components that have forwarded to no component since they started. That
// may be intended, so Diagnose omits them.
func (p *Pipeline) ListUnconnected() (ids []string) {
	for _, n := range p.store.currentTree().listComponents() {
		if n.inst != nil && n.inst.isUnconnected.Load() {
			ids = append(ids, n.id)
		}
	}
	return ids
}

// describeDeadEnd returns why the data of a component with these receivers is not delivered.
func describeDeadEnd(receivers []*node) string {
	if len(receivers) == 0 {
		return "it forwards to no component"
	}
	return "it forwards to " + receivers[0].id + ", which leads to no writer"
}

// listReceivers returns the nodes to which n refers as receivers of its data.
func (n *node) listReceivers() (list []*node) {
	for _, ref := range n.Refs {
		if n.frame.flowsTo(ref) {
			list = append(list, n.frame.findNode(ref.To))
		}
	}
	return list
}

// exportsReceiver reports whether other components can forward data to n.
func (n *node) exportsReceiver() bool {
	if n.Kind.Exports == nil {
		return false
	}

	exports := reflect.Zero(n.Kind.Exports)
	return findField(exports, "receiver,attr").IsValid() || findField(exports, "input,attr").IsValid()
}

// countReceivers returns the length of forward_to, or of all lists in the output block. forwards is
// false if args has neither.
func countReceivers(args any) (count int, forwards bool) {
	if list := findField(reflect.ValueOf(args), "forward_to,attr"); list.Kind() == reflect.Slice {
		return list.Len(), true
	}

	output := reflect.Indirect(findField(reflect.ValueOf(args), "output,block"))
	for signal := range outputUnits {
		if list := findField(output, signal+",attr"); list.Kind() == reflect.Slice {
			count += list.Len()
			forwards = true
		}
	}
	return count, forwards
}

// listDeadEnds returns the signals for which args has an empty list of receivers.
func listDeadEnds(args any) (signals []accounting.Unit) {
	isEmpty := func(list reflect.Value) bool { return list.Kind() == reflect.Slice && list.Len() == 0 }
	forwardTo := findField(reflect.ValueOf(args), "forward_to,attr")
	output := findField(reflect.ValueOf(args), "output,block")

	for name, unit := range outputUnits {
		if isEmpty(forwardTo) || isEmpty(findField(output, name+",attr")) {
			signals = append(signals, unit)
		}
	}
	return signals
}

// outputUnits has the signal of each list in an output block.
var outputUnits = map[string]accounting.Unit{
	"metrics":  accounting.Samples,
	"logs":     accounting.Lines,
	"traces":   accounting.Spans,
	"profiles": accounting.Profiles,
}

// findField returns the field of a struct whose alloy tag begins with prefix, or the zero Value.
func findField(v reflect.Value, prefix string) reflect.Value {
	v = reflect.Indirect(v)
	if v.Kind() != reflect.Struct {
		return reflect.Value{}
	}

	for i := range v.NumField() {
		tag := v.Type().Field(i).Tag.Get("alloy")
		if strings.HasPrefix(tag, prefix) {
			return v.Field(i)
		}
		if tag != ",squash" {
			continue
		}
		if found := findField(v.Field(i), prefix); found.IsValid() {
			return found
		}
	}
	return reflect.Value{}
}

// hasQuietInputs reports whether a source without items still has its inputs: targets, which may
// have a longer interval or another owner now, or open logs from which it has read before.
func (st *store) hasQuietInputs(id string) bool {
	if st.hasPartialTargets(id) {
		return true
	}
	if lister, ok := st.findComponentAs[component.Lister](id); ok {
		return lister.TargetSummary().Count > 0
	}

	reader, ok := st.findComponentAs[component.Reader](id)
	if !ok {
		return false
	}
	sources := reader.Sources()
	isUnread := func(s status.Source) bool { return !s.Open || s.Lines == 0 }
	return len(sources) > 0 && !slices.ContainsFunc(sources, isUnread)
}
