package main

import (
	"fmt"
	"strings"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/parser"

	"github.com/divvy-collector/divvy/components"
)

// manuals returns a line for each kind of component that err finds a mistake in: where its
// arguments are explained.
func manuals(sources map[string][]byte, err error) string {
	mistakes := diagnostics(err)
	if len(mistakes) == 0 {
		return ""
	}
	untold := map[string]bool{} // kinds without a line so far
	for _, k := range components.All() {
		untold[k.Name] = true
	}
	files := map[string]ast.Body{}
	var out strings.Builder
	for _, mistake := range mistakes {
		name := mistake.StartPos.Filename
		body, parsed := files[name]
		if !parsed {
			if file, _ := parser.ParseFile(name, sources[name]); file != nil {
				body = file.Body
			}
			files[name] = body
		}
		kind := blockAt(body, mistake.StartPos.Line)
		if untold[kind] {
			untold[kind] = false
			fmt.Fprintf(&out, "Arguments of %s: run divvy doc %s\n", kind, kind)
		}
	}
	return out.String()
}

// blockAt names the block of body that has a line; "": none has.
func blockAt(body ast.Body, line int) string {
	for _, stmt := range body {
		block, ok := stmt.(*ast.BlockStmt)
		if ok && ast.StartPos(block).Position().Line <= line && line <= ast.EndPos(block).Position().Line {
			return strings.Join(block.Name, ".")
		}
	}
	return ""
}
