package convert

import (
	"errors"
	"fmt"
	"slices"

	"github.com/grafana/alloy/syntax/diag"
	"go.yaml.in/yaml/v3"
)

// mergeFiles parses a source and its overlays, and returns the root of their merged settings. Empty
// files are ignored, unless all are empty.
func (c *otelcolConverter) mergeFiles(from Source) (*yaml.Node, error) {
	files := append([]File{{Name: from.Name, Text: from.Text}}, from.Overlays...)

	var merged *yaml.Node
	for i, f := range files {
		lineOffset := 0
		if i > 0 { // the writer has the first file already
			lineOffset = len(c.lines.text)
			c.lines.addFile(sourceFile{name: f.Name, dir: c.lines.files[0].dir}, f.Text)
		}

		root, err := parseCollectorFile(f)
		var syntaxErrors diag.Diagnostics
		switch {
		case errors.Is(err, errEmpty):
			continue
		case errors.As(err, &syntaxErrors):
			return nil, err
		case err != nil && len(files) > 1:
			return nil, fmt.Errorf("%s: %w", f.Name, err)
		case err != nil:
			return nil, err
		}

		shiftLines(root, lineOffset, map[*yaml.Node]bool{})
		expandKeys(root)
		merged = mergeValues(merged, root)
	}

	if merged == nil {
		return nil, errEmpty
	}
	return merged, nil
}

// parseCollectorFile is parseYAML, except that a null document, such as "---", is empty.
func parseCollectorFile(f File) (*yaml.Node, error) {
	if f.Err != nil {
		return nil, f.Err
	}

	root, err := parseYAML(f.Name, f.Text)
	if !errors.Is(err, errNoSettings) {
		return root, err
	}

	var value any
	if yaml.Unmarshal(f.Text, &value) == nil && value == nil {
		return nil, errEmpty
	}
	return nil, err
}

// mergeValues merges two mappings recursively. Any other later value, even a null, replaces the
// earlier one, which may be nil. It changes neither argument, because aliases share their nodes.
func mergeValues(earlier, later *yaml.Node) *yaml.Node {
	if earlier == nil || earlier.Kind != yaml.MappingNode || later.Kind != yaml.MappingNode {
		return later
	}

	merged := *earlier
	merged.Content = nil
	for key, value := range mappingPairs(earlier) {
		if laterKey := getKey(later, key.Value); laterKey != nil {
			laterValue := get(later, key.Value)
			value = mergeValues(value, laterValue)
			if value == laterValue {
				key = laterKey
			}
		}
		merged.Content = append(merged.Content, key, value)
	}

	for key, value := range mappingPairs(later) {
		if get(earlier, key.Value) == nil {
			merged.Content = append(merged.Content, key, value)
		}
	}
	return &merged
}

// locateNotes returns the notes with the name and the line numbers of the overlay that they refer to.
func (c *otelcolConverter) locateNotes(notes []Note) []Note {
	located := slices.Clone(notes)
	for i, n := range notes {
		if file, line := c.lines.findFile(n.Line); file.lineOffset > 0 {
			located[i].File = file.name
			located[i].Line = line
		}
	}
	return located
}
