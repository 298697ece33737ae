package telemetry

import (
	"os"
	"strings"
)

// This file translates the IDs of components from remotecfg, which have another prefix than in
// Alloy. divvy's own storage and routes keep its prefix. Labels and imported state need Alloy's.

const (
	ownPrefix   = "loaded_by.remotecfg/"
	alloyPrefix = "remotecfg/"
)

// ToAlloyID returns the ID that a component has in Alloy.
func ToAlloyID(id string) string {
	if local, isRemote := strings.CutPrefix(id, ownPrefix); isRemote {
		return alloyPrefix + local
	}
	return id
}

// ToAlloyPath returns the place in Alloy's storage for a path in the directory of a component.
func ToAlloyPath(path string) string { return strings.Replace(path, ownPrefix, alloyPrefix, 1) }

// ChooseAlloyDir returns the directory of a component that stores Alloy's format: its own, unless only Alloy's exists.
func ChooseAlloyDir(own string) string {
	for _, dir := range []string{own, ToAlloyPath(own)} {
		if _, err := os.Stat(dir); err == nil {
			return dir
		}
	}
	return own
}
