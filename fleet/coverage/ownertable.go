package coverage

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry"
)

// An ownerTable lists the target keys of one component with their owners, for a group of nodes that have
// the same targets and the same View.
type ownerTable struct {
	Nodes []string // the nodes that have these keys

	clustered bool
	keys      []owner.Key // ascending
	owners    []uint16    // of each key: index into names
	names     []string    // the first is "", for unowned keys
}

// ownerAt returns the owner of the i-th key.
func (b *ownerTable) ownerAt(i int) string { return b.names[b.owners[i]] }

// newOwnerTable returns an empty ownerTable for one node. clustered is true if the node shares its targets with
// its peers.
func newOwnerTable(node string, clustered bool) ownerTable {
	return ownerTable{Nodes: []string{node}, clustered: clustered, names: []string{""}}
}

// Add adds a key with its owner, which is "" for an unowned key. Keys must be added in ascending
// order.
func (b *ownerTable) Add(key owner.Key, owner string) {
	n := slices.Index(b.names, owner)
	if n < 0 {
		n = len(b.names)
		b.names = append(b.names, owner)
	}

	b.keys = append(b.keys, key)
	b.owners = append(b.owners, uint16(n))
}

// Keys returns the keys, ascending.
func (b *ownerTable) Keys() []owner.Key { return b.keys }

// ownerTableJSON is the wire format of an ownerTable. Keys are 8 bytes each and owners 2, big-endian.
type ownerTableJSON struct {
	Clustered bool     `json:"clustered"`
	Keys      []byte   `json:"keys"`
	Owners    []byte   `json:"owners"`
	Names     []string `json:"names"`
}

// MarshalJSON encodes b without Nodes, which the receiver fills in.
func (b ownerTable) MarshalJSON() ([]byte, error) {
	out := ownerTableJSON{Clustered: b.clustered, Names: b.names, Keys: appendKeys(nil, b.keys)}
	for _, n := range b.owners {
		out.Owners = binary.BigEndian.AppendUint16(out.Owners, n)
	}
	return json.Marshal(out)
}

// UnmarshalJSON is the inverse of MarshalJSON.
func (b *ownerTable) UnmarshalJSON(text []byte) error {
	var in ownerTableJSON
	if err := json.Unmarshal(text, &in); err != nil {
		return err
	}

	keys, err := decodeKeys(in.Keys)
	if err != nil {
		return err
	}
	if len(in.Owners) != 2*len(keys) {
		return errors.New("the numbers of keys and owners differ")
	}
	if len(in.Names) == 0 || in.Names[0] != "" {
		return errors.New("the list of owners does not start with the empty name")
	}

	owners := make([]uint16, len(keys))
	for i := range owners {
		owners[i] = binary.BigEndian.Uint16(in.Owners[2*i:])
		if int(owners[i]) >= len(in.Names) {
			return fmt.Errorf("owner index %d is out of range", owners[i])
		}
	}

	*b = ownerTable{clustered: in.Clustered, keys: keys, owners: owners, names: in.Names}
	return nil
}

// appendKeys appends keys, 8 bytes each.
func appendKeys(b []byte, keys []owner.Key) []byte {
	for _, k := range keys {
		b = binary.BigEndian.AppendUint64(b, uint64(k))
	}
	return b
}

// decodeKeys is the inverse of appendKeys. The keys must be in ascending order.
func decodeKeys(b []byte) ([]owner.Key, error) {
	if len(b)%8 != 0 {
		return nil, errors.New("keys are truncated")
	}

	keys := make([]owner.Key, len(b)/8)
	for i := range keys {
		keys[i] = owner.Key(binary.BigEndian.Uint64(b[8*i:]))
		if i > 0 && keys[i] <= keys[i-1] {
			return nil, errors.New("keys are not in ascending order")
		}
	}
	return keys, nil
}

// A mark holds the URL of a target and the labels that make up its key.
type mark struct {
	Key    owner.Key        `json:"key,string"`
	URL    string           `json:"url"`
	Job    string           `json:"job,omitempty"`
	Labels telemetry.Labels `json:"labels"`
}
