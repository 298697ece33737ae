package mixin

import (
	"encoding/json"
	"fmt"
	"regexp"

	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v2"
)

// An expression is a PromQL query of the mixin.
type expression struct {
	origin string // the rule or panel that contains it
	record string // the name under which it is recorded, if it is
	names  []string
	parsed parser.Expr
}

// A ruleFile holds the checked fields of a rule file.
type ruleFile struct {
	Groups []struct{ Rules []rule }
}

// A rule is an alert or a recording rule.
type rule struct {
	Alert, Record, Expr string
	For                 string
	Labels, Annotations map[string]string
}

// readRules returns the rules of a file.
func readRules(file string) ([]rule, error) {
	text, err := Files.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("read rules: %w", err)
	}
	var f ruleFile
	if err := yaml.Unmarshal(text, &f); err != nil {
		return nil, fmt.Errorf("parse %s: %w", file, err)
	}
	var list []rule
	for _, g := range f.Groups {
		list = append(list, g.Rules...)
	}
	return list, nil
}

// listExpressions returns the expressions of all alerts, recording rules and dashboards.
func listExpressions() ([]expression, error) {
	var list []expression
	add := func(origin, record, text, template string) error {
		parsed, err := parser.NewParser(parser.Options{}).ParseExpr(placeholders.Replace(text))
		if err != nil {
			return fmt.Errorf("parse the expression of %s: %w", origin, err)
		}
		list = append(list, expression{origin, record, findLabelReferences(template), parsed})
		return nil
	}
	for _, file := range []string{"alerts.yaml", "rules.yaml"} {
		all, err := readRules(file)
		if err != nil {
			return nil, err
		}
		for _, r := range all {
			if err := add(r.Alert+r.Record, r.Record, r.Expr, r.Annotations["summary"]+r.Annotations["description"]); err != nil {
				return nil, err
			}
		}
	}
	boards, err := readDashboards()
	if err != nil {
		return nil, err
	}
	for _, b := range boards {
		for _, p := range b.Panels {
			for _, t := range p.Targets {
				if err := add(b.UID+" "+p.Title, "", t.Expr, t.LegendFormat); err != nil {
					return nil, err
				}
			}
		}
	}
	return list, nil
}

// A dashboardFile holds the checked fields of a generated dashboard.
type dashboardFile struct {
	UID    string
	Panels []struct {
		Title   string
		GridPos struct{ X, Y, W, H int }
		Targets []struct{ Expr, LegendFormat string }
	}
}

// readDashboards parses the embedded dashboard files.
func readDashboards() ([]dashboardFile, error) {
	entries, err := Files.ReadDir("dashboards")
	if err != nil {
		return nil, fmt.Errorf("list dashboards: %w", err)
	}
	var boards []dashboardFile
	for _, e := range entries {
		text, err := Files.ReadFile("dashboards/" + e.Name())
		if err != nil {
			return nil, fmt.Errorf("read dashboard: %w", err)
		}
		var b dashboardFile
		if err := json.Unmarshal(text, &b); err != nil {
			return nil, fmt.Errorf("parse %s: %w", e.Name(), err)
		}
		boards = append(boards, b)
	}
	return boards, nil
}

// labelReference matches a reference to a label in an annotation or legend.
var labelReference = regexp.MustCompile(`\$labels\.(\w+)|\{\{\s*(\w+)\s*\}\}|^\{(\w+)\}$`)

// findLabelReferences returns the labels that a text shows.
func findLabelReferences(text string) (names []string) {
	for _, m := range labelReference.FindAllStringSubmatch(text, -1) {
		if name := m[1] + m[2] + m[3]; name != "end" { // of a template's with
			names = append(names, name)
		}
	}
	return names
}
