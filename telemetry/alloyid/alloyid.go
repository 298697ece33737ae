// Package alloyid translates the IDs of components from remotecfg, which have another prefix than in
// Alloy. divvy's own storage and routes keep its prefix. Labels and imported state need Alloy's.
package alloyid

import (
	"os"
	"strings"
)

const (
	ownPrefix   = "loaded_by.remotecfg/"
	alloyPrefix = "remotecfg/"
)

// Translate returns the ID that a component has in Alloy.
func Translate(id string) string {
	if local, isRemote := strings.CutPrefix(id, ownPrefix); isRemote {
		return alloyPrefix + local
	}
	return id
}

// TranslatePath returns the place in Alloy's storage for a path in the directory of a component.
func TranslatePath(path string) string { return strings.Replace(path, ownPrefix, alloyPrefix, 1) }

// ChooseDir returns the directory of a component that stores Alloy's format: its own, unless only Alloy's exists.
func ChooseDir(own string) string {
	for _, dir := range []string{own, TranslatePath(own)} {
		if _, err := os.Stat(dir); err == nil {
			return dir
		}
	}
	return own
}
