package cleanup

import (
	"path"
	"slices"
)

// A Use is the way in which the configuration uses a directory.
type Use uint8

// Values of Use.
const (
	unclaimed Use = iota
	Whole         // all its content is in use
	Module        // its subdirectories have their own claims
	Writer        // the files of some endpoints are in use, or one checkout of an import
	Stopping      // its component is removed, and has not exited
)

// Claims holds the directories that are in use, by the ID of their component or module.
type Claims map[string]claim

type claim struct {
	use       Use
	endpoints []string // keys, for a Writer
}

// Add claims a directory, and those of the modules around it.
func (c Claims) Add(id string, use Use, endpoints ...string) {
	c[id] = claim{use, endpoints}

	for dir := path.Dir(id); dir != "." && c[dir].use == unclaimed; dir = path.Dir(dir) {
		c[dir] = claim{use: Module}
	}
}

// An owner is the component, endpoint or module that has written some files.
type owner struct {
	id       string
	endpoint string // its key; empty: the whole directory
}

// covers reports whether the files of o may be in use.
func (c Claims) covers(o owner) bool {
	for dir := path.Dir(o.id); dir != "."; dir = path.Dir(dir) {
		if c[dir].use == Whole {
			return true
		}
	}

	own := c[o.id]
	if own.use == Writer && o.endpoint != "" {
		return slices.Contains(own.endpoints, o.endpoint)
	}
	return own.use != unclaimed
}
