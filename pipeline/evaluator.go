package pipeline

import (
	"reflect"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/telemetry/redact"
)

// An evaluator evaluates the block of a node with the current values of its dependencies, for the
// stage and the propagator. The caller must hold Pipeline.loadLock.
type evaluator struct {
	store   *store
	secrets *redact.Set // may be nil
	tracker *redact.Tracker
}

// evaluateArguments evaluates the arguments of a component, and reports whether it is built with
// equal ones. It registers their secrets before they can be logged. The search for secrets costs
// more than the evaluation, so it is skipped for unchanged arguments.
func (e evaluator) evaluateArguments(n *node) (args any, unchanged bool, ds diag.Diagnostics) {
	defer e.tracker.Commit(n.id)

	args, ds = n.Arguments(e.buildScope(n))
	if len(ds) > 0 {
		return args, false, ds
	}

	i := n.inst
	unchanged = i.built && graph.Equal(i.args, args)
	if !unchanged || !i.hasCurrentSecrets {
		e.secrets.Add(n.id, args)
	}
	i.hasCurrentSecrets = unchanged
	return args, unchanged, ds
}

// evaluateValue evaluates a node without an instance. It returns the arguments of a global
// configuration block, the value of an argument or export block, or the arguments of a custom
// component by name.
func (e evaluator) evaluateValue(n *node) (any, diag.Diagnostics) {
	defer e.tracker.Commit(n.id)

	switch n.Role {
	case graph.Config:
		args, ds := graph.Decode(n.Block, n.Kind.Arguments(), e.buildScope(n))
		e.secrets.Add(n.id, args)
		return args, ds
	case graph.Argument:
		return e.evaluateArgumentBlock(n)
	case graph.Export:
		return graph.Value(n.Block.Body[0].(*ast.AttributeStmt).Value, e.buildScope(n))
	}

	args := map[string]any{}
	var all diag.Diagnostics
	vars := e.buildScope(n)
	for _, stmt := range n.Block.Body {
		if a, ok := stmt.(*ast.AttributeStmt); ok {
			value, ds := graph.Value(a.Value, vars)
			all.Merge(ds)
			args[a.Name.Name] = value
		}
	}
	return args, all
}

// evaluateArgumentBlock returns the value passed for the argument block n, or its default.
func (e evaluator) evaluateArgumentBlock(n *node) (any, diag.Diagnostics) {
	passed, _ := e.store.loadValue(n.frame.caller).(map[string]any)
	if v, ok := passed[n.Label]; ok {
		return v, nil
	}

	args, ds := graph.Decode(n.Block, argumentArguments, e.buildScope(n))
	if len(ds) > 0 {
		return nil, ds
	}
	return args.(graph.ArgumentArguments).Default, nil
}

var argumentArguments = reflect.TypeFor[graph.ArgumentArguments]()

var foreachArguments = reflect.TypeFor[graph.ForeachArguments]()

// evaluateForeach evaluates the arguments of a foreach.
func (e evaluator) evaluateForeach(n *node) (graph.ForeachArguments, diag.Diagnostics) {
	defer e.tracker.Commit(n.id)

	v, ds := graph.Decode(graph.Without(n.Block, "template"), foreachArguments, e.buildScope(n))
	if len(ds) > 0 {
		return graph.ForeachArguments{}, ds
	}
	return v.(graph.ForeachArguments), nil
}

// buildScope returns the variables, exports and functions that the expressions of n may use. It also
// passes the secret labels in these expressions to the tracker.
func (e evaluator) buildScope(n *node) graph.Vars {
	vars := n.frame.collectVariables()
	for _, ref := range n.Refs {
		setVariable(vars, ref.To.ID(), e.store.loadExports(n.frame.findNode(ref.To)))
	}

	for name, function := range n.ListFunctions() {
		if _, isHidden := vars[name]; !isHidden {
			vars[name] = e.tracker.Wrap(name, function)
		}
	}

	e.tracker.AddLabels(n.Block, func(expr ast.Expr) any {
		value, _ := graph.Value(expr, vars) // the caller reports the errors
		return value
	})
	return vars
}
