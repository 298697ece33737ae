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

// widest returns the label that has the most values among list, and how many.
func widest(list iter.Seq[*logs.Stream]) (name string, values int) {
	seen := map[string]map[string]bool{}
	for s := range list {
		s.Labels.Range(func(l labels.Label) {
			if seen[l.Name] == nil {
				seen[l.Name] = map[string]bool{}
			}
			seen[l.Name][l.Value] = true
		})
	}
	for one, of := range seen {
		if len(of) > values || len(of) == values && one < name {
			name, values = one, len(of)
		}
	}
	return name, values
}

// count asks which label makes so many streams, and logs it once.
func (t *streams) count() {
	t.mu.Lock()
	known := t.known.Keys()
	t.mu.Unlock()
	name, values := widest(slices.Values(known))
	t.mu.Lock()
	isNew := t.wide != name
	t.wide = name
	t.mu.Unlock()
	if isNew {
		t.log.Warn("a label has thousands of values, and each is a stream: receivers limit those; if it names single lines or requests, send it as structured metadata",
			"label", name, "values", values)
	}
}
