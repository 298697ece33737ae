package telemetry

import (
	"net/url"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// This file has the rules for URLs that the scrapes of metrics and of profiles share.

// SplitScrapeURL returns the path and the parameters of a target, whose labels visitLabels visits. A query in the path is
// parsed as parameters, because users write it there and real paths have no question mark. Configured
// parameters replace those, and a parameter label replaces the first value of its parameter.
func SplitScrapeURL(rawPath string, configured url.Values, visitLabels func(func(labels.Label))) (path string, params url.Values) {
	path, query, _ := strings.Cut(rawPath, "?")
	params, err := url.ParseQuery(query)
	if err != nil {
		path = rawPath
		params = url.Values{}
	}

	for name, values := range configured {
		params[name] = slices.Clone(values)
	}

	visitLabels(func(l labels.Label) {
		name, ok := strings.CutPrefix(l.Name, model.ParamLabelPrefix)
		switch {
		case !ok:
		case len(params[name]) > 0:
			params[name][0] = l.Value
		default:
			params[name] = []string{l.Value}
		}
	})
	return path, params
}
