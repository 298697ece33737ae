package sandbox

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"go.yaml.in/yaml/v3"

	textfile "github.com/divvy-collector/divvy/base/charset"
)

// SuiteSuffix ends the name of a test file.
const SuiteSuffix = ".test.yaml"

// A Suite is a test file.
type Suite struct {
	Config string // relative to the file; empty: the configuration with the file's name
	Tests  []Test

	root    yaml.Node // keeps the comments for Encode
	hasCRLF bool
}

// A Test is an input and its expected output.
type Test struct {
	Name      string
	Component string
	Until     string
	Labels    map[string]string
	Input     string
	Output    *string // nil: not written yet

	node *yaml.Node
}

// ParseSuite parses a test file. Errors include the line number.
func ParseSuite(text []byte) (*Suite, error) {
	text, err := textfile.Decode(text)
	if err != nil {
		return nil, err
	}

	s := &Suite{hasCRLF: bytes.Contains(text, []byte("\r\n"))}
	text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	if err := decoder.Decode(&s.root); err != nil && err != io.EOF {
		return nil, cmp.Or(findUnquotedText(text), textfile.ExplainError(text, true, err))
	}
	if decoder.Decode(new(yaml.Node)) != io.EOF {
		return nil, errors.New("the file has several documents; put all tests in one list")
	}

	for _, top := range s.root.Content {
		if err := cmp.Or(checkKeys(top, "config", "tests"), top.Decode(s)); err != nil {
			return nil, textfile.ExplainError(text, true, err)
		}
	}
	if len(s.Tests) == 0 {
		return nil, errors.New("the file has no tests; divvy doc test-changes describes the format")
	}
	return s, nil
}

// textField matches the key input or output, and the first line of its value.
var textField = regexp.MustCompile(`(?m)^ *(?:- +)?(input|output):\s+\S.*`)

// findUnquotedText returns an error for an input or output that is the first syntax error of a file,
// or nil. The parser's own error names the start of the enclosing block instead.
func findUnquotedText(text []byte) error {
	parse := func(part []byte) error { return yaml.Unmarshal(part, new(yaml.Node)) }

	for _, at := range textField.FindAllSubmatchIndex(text, -1) {
		start, end := at[0], at[1]
		if parse(text[start:end]) == nil || parse(text[:start]) != nil {
			continue
		}

		// A quoted text may continue on the next line.
		err := parse(text[:end])
		if err == nil || strings.Contains(err.Error(), "unexpected end of stream") {
			continue
		}

		line := 1 + bytes.Count(text[:start], []byte("\n"))
		return newNotTextError(line, string(text[at[2]:at[3]]))
	}
	return nil
}

func newNotTextError(line int, key string) error {
	return fmt.Errorf(`line %d: %s must be text; write "%[2]s: |" and indent the lines below it`, line, key)
}

// UnmarshalYAML implements yaml.Unmarshaler.
func (t *Test) UnmarshalYAML(node *yaml.Node) error {
	type plain Test
	keysErr := checkKeys(node, "name", "component", "until", "labels", "input", "output")
	if err := cmp.Or(keysErr, node.Decode((*plain)(t))); err != nil {
		return err
	}

	t.node = node
	t.Name = cmp.Or(t.Name, t.Component)
	if t.Component == "" || t.Input == "" {
		return fmt.Errorf("line %d: a test needs a component and an input", node.Line)
	}
	return nil
}

func checkKeys(node *yaml.Node, known ...string) error {
	if node.Kind != yaml.MappingNode {
		return fmt.Errorf("line %d: expected the keys %s", node.Line, strings.Join(known, ", "))
	}

	for pair := range slices.Chunk(node.Content, 2) {
		key, value := pair[0], pair[1]
		isText := key.Value == "input" || key.Value == "output"
		switch {
		case !slices.Contains(known, key.Value) && key.Value != "<<":
			return fmt.Errorf("line %d: unknown key %q; use %s", key.Line, key.Value, strings.Join(known, ", "))
		case isText && len(value.Content) > 0:
			return newNotTextError(key.Line, key.Value)
		}
	}
	return nil
}

// Line returns the line at which the test begins.
func (t *Test) Line() int { return t.node.Line }

// BuildInput returns the input for Run.
func (t *Test) BuildInput() Input {
	return Input{Component: t.Component, Until: t.Until, Labels: labels.FromMap(t.Labels), Text: t.Input}
}

// Compare returns the difference between the expected output and got, or nil. It ignores spaces
// at the ends of lines, which editors remove, and the differences that normaliseOutput removes.
func (t *Test) Compare(got []string) []string {
	if t.Output == nil {
		return append(Diff(nil, got), "The test has no output yet; --update writes it.")
	}
	return Diff(normaliseOutput(splitLines(*t.Output)), normaliseOutput(got))
}

func trimLines(lines []string) (trimmed []string) {
	for _, line := range lines {
		line = strings.TrimRight(line, spaces)
		if line != "" {
			trimmed = append(trimmed, line)
		}
	}
	return trimmed
}

// SetOutput replaces the expected output for Encode.
func (t *Test) SetOutput(lines []string) {
	value := &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle}
	if len(lines) > 0 {
		value.Style = yaml.LiteralStyle
		value.Value = strings.Join(trimLines(lines), "\n") + "\n"
	}

	for pair := range slices.Chunk(t.node.Content, 2) {
		if pair[0].Value == "output" {
			value.Anchor = pair[1].Anchor
			value.LineComment = pair[1].LineComment
			*pair[1] = *value
			return
		}
	}
	t.node.Content = append(t.node.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: "output"}, value)
}

// Encode returns the text of the file.
func (s *Suite) Encode() ([]byte, error) {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	err := cmp.Or(encoder.Encode(&s.root), encoder.Close())

	if s.hasCRLF {
		return bytes.ReplaceAll(out.Bytes(), []byte("\n"), []byte("\r\n")), err
	}
	return out.Bytes(), err
}
