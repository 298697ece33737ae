package push

import (
	"fmt"
	"iter"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/logs"
)

// manyStreams is the number of new streams that triggers a cardinality check. It is Loki's default
// stream limit per tenant.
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
		winsTie := len(distinct) == values && label < name
		if len(distinct) > values || winsTie {
			name = label
			values = len(distinct)
		}
	}
	return name, values
}

// checkCardinality reports the label with the most values, and logs it unless it was logged last time.
func (c *streamCache) checkCardinality() {
	c.mu.Lock()
	known := c.known.Keys()
	c.mu.Unlock()

	name, values := findHighestCardinality(slices.Values(known))

	// Many files, or many labels with few values each, are normal for a large node.
	if name != "filename" && values > manyStreams/2 {
		reason := fmt.Sprintf("the label %s has %d values, each with its own stream; send it as structured metadata", name, values)
		c.ledger.SetNotice(accounting.Finding{Kind: accounting.Grows, Count: int64(values), Reason: reason}, cache.Period)
	}

	c.mu.Lock()
	isNew := c.warnedLabel != name
	c.warnedLabel = name
	c.mu.Unlock()

	if isNew {
		c.log.Warn("a label has thousands of values, each of which counts towards the receiver's stream limit; "+
			"if it identifies single lines or requests, send it as structured metadata",
			"label", name, "values", values)
	}
}
