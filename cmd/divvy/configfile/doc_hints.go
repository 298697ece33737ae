package configfile

import (
	"fmt"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/ast"

	"github.com/divvy-collector/divvy/docs"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// FormatDocHints returns one line for each component type with an error in err. The line refers to
// the documentation of its arguments.
func (l Language) FormatDocHints(sources map[string][]byte, err error) string {
	diags := ExtractDiagnostics(err)
	if len(diags) == 0 {
		return ""
	}

	needsHint := map[string]bool{} // component types without a line so far
	pages := docs.ListPages("reference/")
	for _, k := range l.Kinds {
		needsHint[k.Name] = slices.Contains(pages, "reference/"+k.Name) // an added component has none
	}

	files := map[string]ast.Body{}
	var out strings.Builder
	for _, d := range diags {
		name := d.StartPos.Filename
		body, parsed := files[name]
		if !parsed {
			if file, _ := graph.ParseFile(name, sources[name]); file != nil {
				body = file.Body
			}
			files[name] = body
		}

		kind := blockAt(body, d.StartPos.Line)
		if needsHint[kind] {
			needsHint[kind] = false
			fmt.Fprintf(&out, "Arguments of %s: run divvy doc %s\n", kind, kind)
		}
	}
	return out.String()
}

// blockAt returns the name of the block of body that contains line, or "".
func blockAt(body ast.Body, line int) string {
	for _, stmt := range body {
		block, ok := stmt.(*ast.BlockStmt)
		if ok && ast.StartPos(block).Position().Line <= line && line <= ast.EndPos(block).Position().Line {
			return strings.Join(block.Name, ".")
		}
	}
	return ""
}
