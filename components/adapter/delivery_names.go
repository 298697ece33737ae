package adapter

import (
	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/deliver"
)

// NameEndpoints is like args.Names. An endpoint with neither a name nor a usable URL is named after
// its position, so that its backlog can follow once the URL is corrected.
func NameEndpoints(list []args.Endpoint) []string {
	names := args.Names(list)
	for i, e := range list {
		if e.Name == "" && !(deliver.Place{URL: e.URL}).HasUsableURL() {
			names[i] = deliver.NamePlaceholder(i, len(list))
		}
	}
	return names
}
