package fleet

import (
	"encoding/json"
	"slices"
	"strings"
)

// A NodeSet is a set of node names. Unlike a slice, it can be compared with ==, and so can a
// Problem. In JSON it is a sorted array. The zero value is the empty set.
type NodeSet struct {
	joined string // the sorted names, separated by nameSeparator
}

// nameSeparator cannot occur in a node's name, which comes from a flag or the host's name.
const nameSeparator = "\x00"

// NewNodeSet returns the set of names.
func NewNodeSet(names ...string) NodeSet {
	sorted := slices.Sorted(slices.Values(names))
	return NodeSet{strings.Join(slices.Compact(sorted), nameSeparator)}
}

// Names returns the names in sorted order.
func (s NodeSet) Names() []string {
	if s.joined == "" {
		return nil
	}
	return strings.Split(s.joined, nameSeparator)
}

// MarshalJSON implements json.Marshaler.
func (s NodeSet) MarshalJSON() ([]byte, error) { return json.Marshal(NonNil(s.Names())) }

// UnmarshalJSON implements json.Unmarshaler.
func (s *NodeSet) UnmarshalJSON(data []byte) error {
	var names []string
	err := json.Unmarshal(data, &names)
	*s = NewNodeSet(names...)
	return err
}
