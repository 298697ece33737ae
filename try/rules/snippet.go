package rules

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/parser"
)

// This file builds a configuration from the stages or OTTL statements that a user enters on
// the Try rules page. The text is untrusted.

// A Snippet holds the form fields of the page.
type Snippet struct{ Rules, Labels, Input string }

var (
	stageBlock     = regexp.MustCompile(`(?m)(^|\{)\s*stage\.\w+\s*\{`)
	transformBlock = regexp.MustCompile(`(?m)(^|\{)\s*(\w+_)?statements\s*\{`)
	filterBlock    = regexp.MustCompile(`(?m)(^|\{)\s*(traces|metrics|logs|spans|\w+_conditions)\s*\{`)
	bareStatement  = regexp.MustCompile(`^\s*["\x60]?[a-z_]+\(`)
	bareCondition  = regexp.MustCompile(`^\s*["\x60]?(not |\()*([A-Z]\w*\(|\w+\["|[\w.]+\s*(==|!=|<|>)|(span|spanevent|log|metric|datapoint|resource|scope)\.)`)
)

// FindKind returns the type of component that a text belongs in, or "" for relabeling rules.
func FindKind(text string) string {
	switch {
	case stageBlock.MatchString(text):
		return "loki.process"
	case transformBlock.MatchString(text), bareStatement.MatchString(text):
		return "otelcol.processor.transform"
	case filterBlock.MatchString(text), bareCondition.MatchString(text):
		return "otelcol.processor.filter"
	}
	return ""
}

// BuildConfig returns a configuration with one component, and its ID. Blocks keep their line numbers.
func BuildConfig(r Snippet) (id, config string, err error) {
	kind := FindKind(r.Rules)
	hasOtherInput := strings.TrimSpace(r.Input) != "" && !strings.Contains(r.Input, `"resource`)
	if kind != "loki.process" && hasOtherInput {
		return "", "", errors.New(`OTTL needs OTLP in JSON as its input, such as ` +
			`{"resourceLogs": [{"scopeLogs": [{"logRecords": [{"body": {"stringValue": "a"}}]}]}]}`)
	}

	text := r.Rules
	if bareStatement.MatchString(text) {
		text = wrapLines("statements", text, r.Input)
	} else if bareCondition.MatchString(text) {
		text = wrapLines("conditions", text, r.Input)
	}
	file, err := parser.ParseFile("", []byte(text+"\n"))
	if err != nil {
		return "", "", err
	}

	// The text may include the enclosing component.
	body := file.Body
	for _, statement := range file.Body {
		if block, ok := statement.(*ast.BlockStmt); ok && block.GetBlockName() == kind {
			body = block.Body
			break
		}
	}

	config = kind + ` "try" { `
	for _, statement := range body {
		if isWiring(statement) {
			continue
		}

		var g guard
		ast.Walk(&g, statement)
		if g.err != nil {
			return "", "", g.err
		}

		start := ast.StartPos(statement)
		padding := strings.Repeat("\n", max(start.Position().Line-1-strings.Count(config, "\n"), 0))
		config += padding + text[start.Offset():ast.EndPos(statement).Offset()+1]
	}

	if kind == "loki.process" {
		return kind + ".try", config + "\nforward_to = []\n}\n", nil
	}
	return kind + ".try", config + "\noutput {}\n}\n", nil
}

var pathWithContext = regexp.MustCompile(`(^|[\s(,\[])(span|spanevent|log|metric|datapoint|resource|scope)\.`)

// wrapLines wraps OTTL statements or conditions, one per line, in the block for the signal of the
// input. A line may be quoted, as in a configuration.
func wrapLines(list, text, input string) string {
	signal, context := "trace", "span"
	if strings.Contains(input, `"resourceLogs"`) {
		signal, context = "log", "log"
	} else if strings.Contains(input, `"resourceMetrics"`) {
		signal, context = "metric", "datapoint"
	}

	var block strings.Builder
	fmt.Fprintf(&block, "%s_%s { %[2]s = [", signal, list)
	contextLine := fmt.Sprintf("context = %q", context)
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(strings.TrimSpace(line), ",")
		if unquoted, err := strconv.Unquote(line); err == nil {
			line = unquoted
		}
		if pathWithContext.MatchString(line) {
			contextLine = ""
		}
		if line != "" {
			fmt.Fprintf(&block, "%q,\n", line)
		}
	}
	return block.String() + "]\n" + contextLine + "}"
}

func isWiring(statement ast.Stmt) bool {
	if block, ok := statement.(*ast.BlockStmt); ok {
		return block.GetBlockName() == "output"
	}
	return statement.(*ast.AttributeStmt).Name.Name == "forward_to"
}

// A guard rejects text that would read the environment or the files of the node.
type guard struct{ err error }

func (g *guard) Visit(node ast.Node) ast.Visitor {
	switch n := node.(type) {
	case *ast.IdentifierExpr:
		line := ast.StartPos(n).Position().Line
		g.err = fmt.Errorf("line %d: %s is not a plain value: replace it with a literal", line, n.Ident.Name)
	case *ast.BlockStmt:
		if strings.HasSuffix(n.GetBlockName(), "geoip") {
			line := ast.StartPos(n).Position().Line
			g.err = fmt.Errorf("line %d: stage.geoip reads a file; use divvy try on the command line", line)
		}
	}
	return g
}
