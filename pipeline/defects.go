package pipeline

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A component with defects is unhealthy, while the others run. It is built if possible, so that a
// writer keeps its data on disk. Otherwise it is deferred: its dependants see empty exports, and it
// is built once its defects are resolved.
//
// Invariant: no change of arguments adds a defect to a component that is built.

// recheckInterval is the time between checks of transient defects.
const recheckInterval = 2 * time.Second

// findDefects returns the defects of a component's arguments. An import has none, because the
// configuration is incomplete without it.
func findDefects(n *node, args any) []component.Defect {
	if n.Role == graph.Import {
		return nil
	}

	defects := n.Kind.FindDefects(args)
	for i, d := range defects {
		located := n.Locate(d)
		n.Blame(&located)
		defects[i].Text = located.Message
	}
	return defects
}

// examineDefects sets the defects of a staged component. If one may be due to an export that has not
// arrived yet, the component waits for that instead. A dry run warns of all but missing files,
// which are rarely on the machine that validates.
func (s *stage) examineDefects(n *node, args any) {
	for _, d := range findDefects(n, args) {
		source := s.store.findMissingExport(n, s.dryRun)
		switch {
		case source != "" && n.Depends(n.Locate(d)):
			n.pending = cmp.Or(n.pending, source)
			n.evalError = d.Text
		case s.dryRun && !d.MayPass:
			d.Text = n.ID() + " will be unhealthy: " + d.Text
			s.addWarning(n.Locate(d))
		default:
			n.defects = append(n.defects, d)
		}
	}

	if n.pending != "" {
		n.defects = nil
	}
}

// addsDefects reports whether new arguments have more defects than those with which n is built.
func addsDefects(n *node, defects []component.Defect) bool {
	return len(defects) > 0 && len(defects) > len(findDefects(n, n.inst.args))
}

// isDeferred reports whether the dependants of n run although n is not built.
func isDeferred(n *node) bool { return len(n.defects) > 0 && !n.inst.built && !exportsHandle(n.Kind) }

// exportsHandle reports whether other components send data to a kind, which an empty export would lose.
func exportsHandle(k component.Kind) bool {
	if k.Exports == nil {
		return false
	}

	for f := range k.Exports.Fields() {
		if isHandle(f.Type) {
			return true
		}
	}
	return false
}

func hasTransientDefect(defects []component.Defect) bool {
	return slices.ContainsFunc(defects, func(d component.Defect) bool { return d.MayPass })
}

func listTransientDefect(text string) []component.Defect {
	return []component.Defect{{Text: text, MayPass: true}}
}

const schemeHint = "; it must begin with http:// or https://"

// lacksScheme recognises the error of package url for an address such as 10.0.0.1:80.
func lacksScheme(message string) bool {
	return strings.Contains(message, "first path segment in URL cannot contain colon")
}

// isDeferrable reports whether the dependants of n may run while n is not built.
func isDeferrable(n *node) bool { return n.Role != graph.Import && !exportsHandle(n.Kind) }

// deferForAddress defers a new component whose arguments are invalid only because an address is
// unset or lacks its scheme, and reports whether it has. This covers the components that check their
// addresses together with the other arguments.
func (s *stage) deferForAddress(n *node, ds diag.Diagnostics) bool {
	if len(ds) == 0 || n.Kind.IsMissing || !isDeferrable(n) {
		return false
	}

	var found diag.Diagnostics
	for _, d := range ds {
		switch {
		case lacksScheme(d.Message):
			d.Message += schemeHint
		case !n.HasUnsetAddress() || graph.IsTypeError(d) || !n.Blame(&d):
			return false
		}
		found = append(found, d)
	}

	for _, d := range found {
		n.defects = append(n.defects, component.Defect{Text: d.Message})
		if s.dryRun {
			d.Message = n.ID() + " will be unhealthy: " + d.Message
			s.addWarning(d)
		}
	}
	return true
}

func describeDefects(defects []component.Defect) string {
	texts := make([]string, len(defects))
	for i, d := range defects {
		texts[i] = d.Text
	}
	return strings.Join(texts, "; ")
}

// setDefects records the defects of a node in the running tree.
func (pr *propagator) setDefects(n *node, defects []component.Defect) {
	if hasTransientDefect(defects) {
		pr.changes.scheduleRecheck(n)
	}
	text := describeDefects(defects)

	pr.store.mu.Lock()
	defer pr.store.mu.Unlock()

	n.defects = defects
	if text == n.inst.defect.Message {
		return
	}

	n.inst.defect = component.Health{}
	if text != "" {
		n.inst.defect = component.Health{State: component.Unhealthy, Message: text, Since: time.Now()}
		pr.log.Warn("component cannot work with its arguments", "component", n.id, "err", text)
	}
}
