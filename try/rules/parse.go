package rules

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax"
	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/parser"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"go.yaml.in/yaml/v2"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/selector"
)

// maxTextSize limits the input, in bytes. The parsers recurse for each brace, so their memory use
// grows with the input.
const maxTextSize = 64 << 10

var errTooLong = fmt.Errorf("the text is longer than %d KiB", maxTextSize>>10)

// yamlLine matches the start of a YAML text: a list item, or a key with a colon.
var yamlLine = regexp.MustCompile(`(?m)\A(\s|#.*$)*(- |-$|[\w"]+:)`)

// Parse parses rules, given as blocks of the configuration language or as a Prometheus YAML list.
// The text may include the enclosing component or job. An empty text has no rules.
func Parse(text string) ([]*Rule, error) {
	if len(text) > maxTextSize {
		return nil, errTooLong
	}

	read := parseBlocks
	if yamlLine.MatchString(text) {
		read = parseYAML
	}
	list, err := read(text)
	if err != nil {
		return nil, err
	}

	for i, r := range list {
		if _, err := r.Compile(); err != nil {
			return nil, fmt.Errorf("rule %d: %w", i+1, err)
		}
	}
	return list, nil
}

// ruleBlocks are the blocks that Parse decodes from the configuration language.
type ruleBlocks struct {
	Rules []*Rule `alloy:"rule,block,optional"`
	Write []*Rule `alloy:"write_relabel_config,block,optional"`
}

// parseBlocks parses the rule blocks at any depth, because users paste whole components. The
// surrounding text is blanked, so that errors keep their line numbers.
func parseBlocks(text string) ([]*Rule, error) {
	file, err := parser.ParseFile("", []byte(text+"\n"))
	if err != nil {
		return nil, err
	}

	blanked := bytes.Repeat([]byte{' '}, len(text)+1)
	blanked[len(text)] = '\n'
	for i := range len(text) {
		if text[i] == '\n' {
			blanked[i] = '\n'
		}
	}

	found, err := copyRuleBlocks(file.Body, text, blanked)
	if err != nil {
		return nil, err
	}
	if found == 0 && len(file.Body) > 0 {
		return nil, errors.New("there is no rule: write the arguments into a block, rule { … }")
	}

	var b ruleBlocks
	if err := syntax.Unmarshal(blanked, &b); err != nil {
		return nil, err
	}
	return append(b.Rules, b.Write...), nil
}

// copyRuleBlocks copies the rule blocks from text to the same offsets in blanked, and returns their
// number. They may contain only literals: a visitor of the page must not be able to read this
// machine's environment with sys.env.
func copyRuleBlocks(body ast.Body, text string, blanked []byte) (found int, err error) {
	for _, statement := range body {
		block, ok := statement.(*ast.BlockStmt)
		if !ok {
			continue
		}
		if name := block.GetBlockName(); name != "rule" && name != "write_relabel_config" {
			inner, err := copyRuleBlocks(block.Body, text, blanked)
			if err != nil {
				return 0, err
			}
			found += inner
			continue
		}

		var names identFinder
		ast.Walk(&names, block)
		if len(names) > 0 {
			return 0, fmt.Errorf("line %d: %s is not a plain value: replace it with a literal",
				ast.StartPos(names[0]).Position().Line, names[0].Name)
		}

		from, to := ast.StartPos(block).Offset(), ast.EndPos(block).Offset()+1
		copy(blanked[from:to], text[from:to])
		found++
	}
	return found, nil
}

// An identFinder collects the identifiers in expressions, including function names.
type identFinder []*ast.Ident

// Visit implements ast.Visitor.
func (f *identFinder) Visit(node ast.Node) ast.Visitor {
	if name, ok := node.(*ast.IdentifierExpr); ok {
		*f = append(*f, name.Ident)
	}
	return f
}

// relabelKeys are the keys that hold rules in a Prometheus configuration.
var relabelKeys = []string{"relabel_configs", "metric_relabel_configs", "write_relabel_configs"}

// parseYAML parses Prometheus rules at any depth of the text.
func parseYAML(text string) (list []*Rule, err error) {
	var tree any
	if err := yaml.Unmarshal([]byte(text), &tree); err != nil {
		return nil, errors.New(strings.TrimPrefix(err.Error(), "yaml: "))
	}

	items := findYAMLRules(tree)
	if whole, ok := tree.([]any); ok && len(items) == 0 {
		items = whole
	} else if len(items) == 0 {
		items = []any{tree}
	}

	for i, item := range items {
		r, err := fromYAML(item)
		if err != nil {
			return nil, fmt.Errorf("rule %d: %w", i+1, err)
		}
		list = append(list, r)
	}
	return list, nil
}

// findYAMLRules returns the items of all lists of rules in v.
func findYAMLRules(v any) (items []any) {
	switch v := v.(type) {
	case []any:
		for _, item := range v {
			items = append(items, findYAMLRules(item)...)
		}
	case map[any]any:
		for _, name := range relabelKeys {
			list, _ := v[name].([]any)
			items = append(items, list...)
		}

		inner := map[string]any{}
		for key, value := range v {
			inner[fmt.Sprint(key)] = value
		}
		for _, key := range slices.Sorted(maps.Keys(inner)) {
			if !slices.Contains(relabelKeys, key) {
				items = append(items, findYAMLRules(inner[key])...)
			}
		}
	}
	return items
}

// fromYAML converts one list item to a rule.
func fromYAML(item any) (*Rule, error) {
	if item == nil {
		return nil, errors.New("it is empty")
	}

	text, err := yaml.Marshal(item)
	if err != nil {
		return nil, err
	}
	var c relabel.Config
	if err := yaml.UnmarshalStrict(text, &c); err != nil {
		message := strings.TrimPrefix(strings.TrimPrefix(err.Error(), "yaml: "), "unmarshal errors:\n  ")
		return nil, errors.New(yamlErrorNoise.ReplaceAllString(message, ""))
	}

	r := &Rule{
		Separator:   c.Separator,
		Regex:       c.Regex.String(),
		Modulus:     c.Modulus,
		TargetLabel: c.TargetLabel,
		Replacement: c.Replacement,
		Action:      string(c.Action),
	}
	for _, name := range c.SourceLabels {
		r.SourceLabels = append(r.SourceLabels, string(name))
	}
	return r, nil
}

// yamlErrorNoise matches the parts of YAML errors that would confuse users: line numbers within an
// item, and Go types.
var yamlErrorNoise = regexp.MustCompile(`line \d+: | (in type|into) [\w.]+`)

// Labels parses labels in the forms up{job="api"}, {job="api"} and job=api env=prod. A series may
// be followed by its value, as in the exposition format.
func Labels(text string) (telemetry.Labels, error) {
	none := labels.EmptyLabels()
	if len(text) > maxTextSize {
		return none, errTooLong
	}

	b := labels.NewBuilder(none)
	text = strings.TrimSpace(text)
	name, _, _ := strings.Cut(text, "{")
	if trimmed := strings.TrimSpace(name); trimmed != "" && model.LegacyValidation.IsValidMetricName(trimmed) {
		b.Set(model.MetricNameLabel, trimmed)
		text = text[len(name):]
	}

	if strings.HasPrefix(text, "{") {
		text, _, _ = strings.Cut(text, " # {")                // an exemplar
		if end := strings.LastIndexByte(text, '}'); end > 0 { // a value and a time may follow
			text = text[:end+1]
		}
	}

	list, err := selector.Parse(text)
	if err != nil {
		return none, err
	}
	for _, m := range list {
		if m.Type != labels.MatchEqual {
			return none, fmt.Errorf("label %s has %s: labels are written with =", m.Name, m.Type)
		}
		b.Set(m.Name, m.Value)
	}
	return b.Labels(), nil
}
