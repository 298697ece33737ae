package discovery

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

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
// A list that cannot be read keeps its last targets. Errors are logged at each attempt; package
// discovery suppresses the repetitions and reports each error for as long as it persists.

// parseGroups returns the groups of a list. Each group gets a unique source, and label is set to
// from, the path or URL of the list.
func parseGroups(list []byte, isYAML bool, label model.LabelName, from string) ([]*targetgroup.Group, error) {
	list, err := charset.Decode(list)
	if err != nil {
		return nil, err
	}

	var groups []*targetgroup.Group
	switch {
	case len(bytes.TrimSpace(list)) == 0: // typically left by a failed script
		err = errors.New("it is empty: a list without targets is []")
	case isYAML:
		err = yaml.UnmarshalStrict(list, &groups)
	default:
		err = parseJSON(list, &groups)
	}
	if err != nil {
		return nil, charset.ExplainError(list, isYAML, err)
	}

	for i, g := range groups {
		if g == nil {
			return nil, fmt.Errorf("group %d is null: remove it", i+1)
		}

		g.Source = formatSource(from, i)
		if g.Labels == nil {
			g.Labels = model.LabelSet{}
		}
		g.Labels[label] = model.LabelValue(from)
		for _, t := range g.Targets {
			t[model.AddressLabel] = model.LabelValue(strings.TrimSpace(string(t[model.AddressLabel])))
		}
	}
	return groups, nil
}

// formatSource returns the source name of the i-th group of a list.
func formatSource(from string, i int) string { return fmt.Sprintf("%s:%d", from, i) }

// parseJSON is like json.Unmarshal, but adds the line number to syntax errors.
func parseJSON(list []byte, groups *[]*targetgroup.Group) error {
	err := json.Unmarshal(list, groups)
	var syntax *json.SyntaxError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &syntax):
		line := 1 + bytes.Count(list[:min(int(syntax.Offset), len(list))], []byte("\n"))
		return fmt.Errorf("line %d is not valid JSON: %w", line, err)
	}
	return fmt.Errorf(`it is not a list of groups like [{"targets": ["host:9100"]}]: %w`, err)
}
