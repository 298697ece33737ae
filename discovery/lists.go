package discovery

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/discovery/targetgroup"
	"go.yaml.in/yaml/v2"

	"github.com/divvy-collector/divvy/base/charset"
)

// The code in lists*.go implements the discoverers that read target lists: groups of targets in JSON or
// YAML, from watched files (Files) or from a polled HTTP server (Server). The format and the
// metrics are the same as in Prometheus.
//
//	[{"targets": ["10.0.0.1:9100"], "labels": {"site": "Zürich"}}]
//
// A list or a group that cannot be read keeps its last targets. Errors are logged at each attempt;
// package discovery suppresses the repetitions and reports each error for as long as it persists.

// A parsedList has the readable part of a target list.
type parsedList struct {
	groups  []*targetgroup.Group
	length  int      // number of groups, including the skipped ones
	skipped []string // one sentence for each group, target or label that was left out
}

// parseList returns the groups of a list. Each group gets a unique source, and label is set to
// from, the path or URL of the list. It fails if there are groups, but none can be read.
func parseList(text []byte, isYAML bool, label model.LabelName, from string) (parsedList, error) {
	text, err := charset.Decode(text)
	if err != nil {
		return parsedList{}, err
	}

	var items []rawValue
	switch {
	case len(bytes.TrimSpace(text)) == 0: // typically left by a failed script
		err = errors.New("it is empty: a list without targets is []")
	case isYAML:
		err = parseYAML(text, &items)
	default:
		err = parseJSON(text, &items)
	}
	if err != nil {
		return parsedList{}, charset.ExplainError(text, isYAML, err)
	}

	list := parsedList{length: len(items)}
	for i, item := range items {
		g, reasons := parseGroup(item)
		for _, reason := range reasons {
			list.skipped = append(list.skipped, fmt.Sprintf("group %d %s", i+1, reason))
		}
		if g != nil {
			g.Source = formatSource(from, i)
			g.Labels[label] = model.LabelValue(from)
			list.groups = append(list.groups, g)
		}
	}

	if len(items) > 0 && len(list.groups) == 0 {
		return parsedList{}, charset.ExplainError(text, isYAML, errors.New(list.skipped[0]))
	}
	return list, nil
}

// formatSource returns the source name of the i-th group of a list.
func formatSource(from string, i int) string { return fmt.Sprintf("%s:%d", from, i) }

var errNoList = errors.New(`it is not a list of groups like [{"targets": ["host:9100"]}]`)

// parseYAML appends the items of all documents. Its errors name no types of Go.
func parseYAML(text []byte, items *[]rawValue) error {
	documents := yaml.NewDecoder(bytes.NewReader(text))
	documents.SetStrict(true)

	for {
		var next []rawValue
		err := documents.Decode(&next)
		_, isMismatch := errors.AsType[*yaml.TypeError](err)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case isMismatch:
			return errNoList
		case err != nil:
			return err
		}
		*items = append(*items, next...)
	}
}

// parseJSON is like json.Unmarshal, but adds the line number to syntax errors.
func parseJSON(text []byte, items *[]rawValue) error {
	err := json.Unmarshal(text, items)
	var syntax *json.SyntaxError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &syntax):
		line := 1 + bytes.Count(text[:min(int(syntax.Offset), len(text))], []byte("\n"))
		return fmt.Errorf("line %d is not valid JSON: %w", line, err)
	}
	return errNoList
}
