package otelcol

import (
	"slices"

	"github.com/divvy-collector/divvy/otel/statements"
)

// ottlKeys are the keys of the upstream lists of statements and conditions.
var ottlKeys = []string{"statements", "conditions", "resource", "span", "spanevent", "metric", "datapoint", "log_record"}

// rewriteOTTL rewrites the statements and conditions in m and its blocks: see package statements.
func rewriteOTTL(m values) {
	context, _ := m["context"].(string)
	for key, value := range m {
		switch value := value.(type) {
		case values:
			rewriteOTTL(value)
		case []any:
			for _, element := range value {
				block, _ := element.(values)
				rewriteOTTL(block)
			}
		case []string:
			if slices.Contains(ottlKeys, key) {
				rewritten := slices.Clone(value) // value belongs to the arguments
				for i, text := range value {
					text = statements.CorrectTime(statements.ReplaceBase64Decode(text))
					rewritten[i] = statements.GuardSet(text, context)
				}
				m[key] = rewritten
			}
		}
	}
}
