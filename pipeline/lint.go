package pipeline

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/printer"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// lint warns of valid arguments that are probably not intended.
func (s *stage) lint(n *node, args any) {
	found := findLostSignals(n)
	if n.Kind.Lint != nil {
		found = append(found, n.Kind.Lint(args)...)
	}
	if n.Kind.LintUsage != nil {
		found = append(found, n.Kind.LintUsage(args, n.ID(), s.isMentioned)...)
	}

	for _, m := range found {
		s.warn(n, m)
	}
}

// isMentioned reports whether a file of the configuration, or of a module so far, contains text.
func (s *stage) isMentioned(text string) bool {
	for _, source := range s.allSources {
		if bytes.Contains(source, []byte(text)) {
			return true
		}
	}
	return false
}

// warn adds a warning to the result of a dry run, or else logs it.
func (s *stage) warn(n *node, m component.ArgumentError) {
	if s.dryRun {
		s.addWarning(n.Locate(component.Defect{ArgumentError: m}))
	} else {
		s.log.Warn("the configuration is probably wrong", "component", n.id, "reason", m.Text)
	}
}

// findLostSignals finds the outputs of OpenTelemetry whose component will reject their signal.
func findLostSignals(n *node) (found []component.ArgumentError) {
	outputs := readOutputs(n.Block)
	for _, signal := range slices.Sorted(maps.Keys(outputs)) {
		for _, to := range n.dependencies {
			reason := ""
			switch {
			case to.frame != n.frame || !strings.Contains(outputs[signal], to.ID()+".input"):
				continue
			case to.Kind.Signals != nil && !slices.Contains(to.Kind.Signals, signal):
				reason = "it accepts only " + strings.Join(to.Kind.Signals, " and ")
			case to.Kind.Role == accounting.RoleProcessor && readOutputs(to.Block)[signal] == "":
				reason = "its block output has no " + signal
			default:
				continue
			}

			found = append(found, component.ArgumentError{
				Path: []string{"output", signal},
				Text: fmt.Sprintf("%s will reject %s, because %s", to.ID(), signal, reason),
			})
		}
	}
	return found
}

// readOutputs returns the text of the non-empty lists in a component's output block.
func readOutputs(block *ast.BlockStmt) map[string]string {
	lists := map[string]string{}
	for _, statement := range block.Body {
		output, ok := statement.(*ast.BlockStmt)
		if !ok || output.GetBlockName() != "output" {
			continue
		}

		for _, inner := range output.Body {
			list, ok := inner.(*ast.AttributeStmt)
			if !ok {
				continue
			}

			var text strings.Builder
			if err := printer.Fprint(&text, list.Value); err == nil && text.String() != "[]" {
				lists[list.Name.Name] = text.String()
			}
		}
	}
	return lists
}
