package pipeline

import (
	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// An Evaluated component has arguments, but is not built.
type Evaluated struct {
	ID          string
	Kind        component.Kind
	Fingerprint string // see Fingerprints
	Arguments   any    // nil if they depend on a value that is missing
	Missing     string // the error that such a value causes
}

// Evaluate is like Validate, and calls export for each component in dependency order. The result is
// used as the exports of the component; nil means empty exports.
func Evaluate(cfg Config, sources map[string][]byte, export func(Evaluated) any) error {
	_, err := checkSources(cfg, sources, export)
	return err
}

// exportEvaluated passes a component of a dry run to the caller of Evaluate.
func (s *stage) exportEvaluated(n *node, args any, ds diag.Diagnostics) {
	if s.export == nil || n.Role != graph.Component {
		return
	}

	e := Evaluated{ID: n.id, Kind: n.Kind, Fingerprint: computeFingerprint(n), Arguments: args}
	if len(ds) > 0 {
		e.Arguments = nil
		e.Missing = ds[0].Message
	}
	n.inst.exports = s.export(e)
}
