package push

import (
	"iter"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
)

// manyStreams is how many new ones make it worth to ask which label they come from. Loki takes
// as many of one tenant unless it is told otherwise.
const manyStreams = 5000

// findHighestCardinality returns the label that has the most values among list, and how many.
func findHighestCardinality(list iter.Seq[*logs.Stream]) (name string, values int) {
	seen := map[string]map[string]bool{}
	for s := range list {
		s.Labels.Range(func(l labels.Label) {
			if seen[l.Name] == nil {
				seen[l.Name] = map[string]bool{}
			}
			seen[l.Name][l.Value] = true
		})
	}
	for label, distinct := range seen {
		if len(distinct) > values || len(distinct) == values && label < name {
			name, values = label, len(distinct)
		}
	}
	return name, values
}

// checkCardinality asks which label makes so many streams, and logs it once.
func (t *streamCache) checkCardinality() {
	t.mu.Lock()
	known := t.known.Keys()
	t.mu.Unlock()
	name, values := findHighestCardinality(slices.Values(known))
	t.mu.Lock()
	isNew := t.warnedLabel != name
	t.warnedLabel = name
	t.mu.Unlock()
	if isNew {
		t.log.Warn("a label has thousands of values, and each is a stream: receivers limit those; if it names single lines or requests, send it as structured metadata",
			"label", name, "values", values)
	}
}
