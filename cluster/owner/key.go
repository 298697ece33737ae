package owner

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/prometheus/model/labels"
)

// A Key is the identity of a target in the cluster.
type Key uint64

// TargetKey returns the key of a target: XXH64 over the name and the value of
// each label, each followed by the byte 0xFF, in the order of the names,
// without the labels that begin with __meta_.
func TargetKey(target labels.Labels) Key {
	var buf [1024]byte
	b := buf[:0]
	target.Range(func(l labels.Label) {
		if strings.HasPrefix(l.Name, "__meta_") {
			return
		}
		b = append(append(b, l.Name...), 0xFF)
		b = append(append(b, l.Value...), 0xFF)
	})

	return Key(xxhash.Sum64(b))
}

// PartKey is like TargetKey, but hashes only the labels in names, which must be sorted. It does not
// skip labels that begin with __meta_.
func PartKey(target labels.Labels, names []string) Key {
	var buf [1024]byte
	b := buf[:0]
	for _, name := range names {
		if target.Has(name) {
			b = append(append(b, name...), 0xFF)
			b = append(append(b, target.Get(name)...), 0xFF)
		}
	}

	return Key(xxhash.Sum64(b))
}

// FinalKey returns the key of a target after relabelling, so that discovered targets with the same
// result count as one. It is XXH64 over the URL and over the labels of the target's series, as in
// TargetKey.
func FinalKey(url string, public labels.Labels) Key {
	var buf [1024]byte
	b := append(append(buf[:0], url...), 0xFF)
	public.Range(func(l labels.Label) {
		b = append(append(b, l.Name...), 0xFF)
		b = append(append(b, l.Value...), 0xFF)
	})

	return Key(xxhash.Sum64(b))
}

// DiscoveredKey returns Grafana Alloy's key of a target before relabelling: XXH64 of {name="value",
// …} over the target's own discovered labels. Group labels and labels that begin with __meta_ are
// excluded.
func DiscoveredKey(own labels.Labels) Key {
	var parts []string
	own.Range(func(l labels.Label) {
		if !strings.HasPrefix(l.Name, "__meta_") {
			parts = append(parts, l.Name+"="+strconv.Quote(l.Value))
		}
	})

	slices.Sort(parts)
	return StringKey("{" + strings.Join(parts, ", ") + "}")
}

// RingKey returns the key that decides the owner of a target's slot at t: foreign while a Foreign
// member serves, and key otherwise. A zero foreign means that both are the same.
func (v View) RingKey(key, foreign Key, t time.Time) Key {
	if foreign == 0 {
		return key
	}

	for _, i := range v.foreign {
		if v.members[i].Serves(t) {
			return foreign
		}
	}
	return key
}

// StringKey returns the key of an item that has a name and no labels.
func StringKey(name string) Key { return Key(xxhash.Sum64String(name)) }
