package help

import (
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"
)

// reasonsOutsideComponents are the parts without effect that have no page in the reference.
var reasonsOutsideComponents = map[string]string{
	"tracing":                "divvy emits no traces of its own work",
	"foreach enable_metrics": "divvy has no such switch for the metrics of the components in a template",
}

// ListIgnored returns a warning for each argument or block in a module that divvy accepts but does not use.
// It reads only the text, so it includes templates without items and modules without instances.
func (x *Index) ListIgnored(module ast.Body) (found diag.Diagnostics) {
	for _, stmt := range module {
		b, ok := stmt.(*ast.BlockStmt)
		if !ok {
			continue
		}

		name := b.GetBlockName()
		if reason := x.explainIgnored(name, nil); reason != "" {
			found.Add(newIgnoredWarning(b, name, reason))
			continue
		}

		found.Merge(x.listIgnoredIn(name, nil, b.Body))
		if name == "declare" || name == "foreach" || name == "template" {
			found.Merge(x.ListIgnored(b.Body))
		}
	}
	return found
}

// listIgnoredIn examines the body at a path inside a top-level block.
func (x *Index) listIgnoredIn(block string, path []string, body ast.Body) (found diag.Diagnostics) {
	for _, stmt := range body {
		var name string
		var inner ast.Body
		switch stmt := stmt.(type) {
		case *ast.AttributeStmt:
			name = stmt.Name.Name
		case *ast.BlockStmt:
			name = stmt.GetBlockName()
			inner = stmt.Body
		}

		path := append(slices.Clip(path), name)
		if reason := x.explainIgnored(block, path); reason != "" {
			found.Add(newIgnoredWarning(stmt, name, reason))
		} else {
			found.Merge(x.listIgnoredIn(block, path, inner))
		}
	}
	return found
}

// explainIgnored returns why a top-level block, or its part at path, has no effect. It returns "" if it has one.
func (x *Index) explainIgnored(block string, path []string) string {
	page, hasPage := x.pages[block]
	if !hasPage {
		return reasonsOutsideComponents[strings.Join(append([]string{block}, path...), " ")]
	}
	if len(path) == 0 {
		return page.ExplainInert()
	}

	row, _ := x.findRow(block, path)
	if reason := row.ExplainNoEffect(); reason != "" {
		return reason
	}

	last := len(path) - 1
	enclosing, _ := x.findRow(block, path[:last])
	if names, reason := enclosing.ListWithoutEffect(); slices.Contains(names, path[last]) {
		return reason
	}
	return ""
}

func newIgnoredWarning(stmt ast.Stmt, name, reason string) diag.Diagnostic {
	start := ast.StartPos(stmt)
	return diag.Diagnostic{
		Severity: diag.SeverityLevelWarn,
		StartPos: start.Position(),
		EndPos:   start.Add(len(name) - 1).Position(),
		Message:  name + " has no effect: " + strings.ReplaceAll(removeLinks(reason), "`", ""),
	}
}
