package owner

import (
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// A Spot has the keys by which a target may be placed on the ring. The members that serve at an
// instant decide which one counts, so all nodes switch at the date of a join or leave.
type Spot struct {
	Key     Key // the identity, which also gives the phase; older builds place the target by it
	Foreign Key // by which Alloy places it; zero: by Key
	Fetch   Key // the hash of its URL or container, independent of other labels; zero: none
}

// FetchKey returns the key of a target's URL. It is XXH64 as in TargetKey, over
// the labels that make up the URL. Defaults of the component do not count, so changing them moves
// no target.
func FetchKey(target labels.Labels) Key {
	var buf [1024]byte
	b := buf[:0]
	target.Range(func(l labels.Label) {
		if isURLLabel(l.Name) {
			b = append(append(b, l.Name...), 0xFF)
			b = append(append(b, l.Value...), 0xFF)
		}
	})
	return Key(xxhash.Sum64(b))
}

func isURLLabel(name string) bool {
	return name == model.AddressLabel || name == model.SchemeLabel || name == model.MetricsPathLabel ||
		strings.HasPrefix(name, model.ParamLabelPrefix) || strings.HasPrefix(name, "__profile_path")
}

// UsesFetchKeys reports whether all members that serve at t know Spot.Fetch.
func (v View) UsesFetchKeys(t time.Time) bool {
	for _, i := range v.older {
		if v.members[i].Serves(t) {
			return false
		}
	}
	return true
}

// Locate returns the key that places a target on the ring at t.
func (v View) Locate(s Spot, t time.Time) Key {
	if s.Fetch != 0 && v.UsesFetchKeys(t) {
		return s.Fetch
	}
	return v.RingKey(s.Key, s.Foreign, t)
}

// OwnerOf is like Owner, for a target with several keys.
func (v View) OwnerOf(s Spot, t time.Time) (Member, bool) { return v.Owner(v.Locate(s, t), t) }
