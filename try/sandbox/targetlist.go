package sandbox

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"go.yaml.in/yaml/v3"

	"github.com/divvy-collector/divvy/telemetry"
)

// A targetGroup is an element of a file of discovery.file.
type targetGroup struct {
	Targets []string
	Labels  map[string]string
}

// isList reports whether text is a list in JSON or YAML.
func isList(text string) bool {
	for _, line := range splitLines(text) {
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			return line[0] == '[' || line[0] == '-'
		}
	}
	return false
}

// parseList reads a file of discovery.file, or a list of label sets.
func parseList(text []byte) (list []telemetry.Labels, err error) {
	decode := yaml.Unmarshal
	if json.Valid(text) {
		decode = json.Unmarshal
	}

	var groups []targetGroup
	err = decode(text, &groups)
	if err == nil && slices.ContainsFunc(groups, func(g targetGroup) bool { return g.Targets != nil }) {
		return expandGroups(groups), nil
	}

	var sets []map[string]string
	if err := decode(text, &sets); err != nil {
		return nil, fmt.Errorf(`read the input as a JSON list such as [{"__address__": "a:80", "job": "api"}], `+
			`or as a file of discovery.file such as [{"targets": ["a:80"], "labels": {"job": "api"}}]: %w`, err)
	}
	for _, set := range sets {
		list = append(list, labels.FromMap(set))
	}
	return list, nil
}

func expandGroups(groups []targetGroup) (list []telemetry.Labels) {
	for _, g := range groups {
		b := labels.NewBuilder(labels.FromMap(g.Labels))
		for _, address := range g.Targets {
			list = append(list, b.Set(model.AddressLabel, address).Labels())
		}
	}
	return list
}
