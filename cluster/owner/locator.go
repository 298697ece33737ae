package owner

import (
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// A Locator has the keys by which a target may be placed on the ring. The members that serve at an
// instant decide which key applies, so all nodes switch at the effective time of a join or leave.
type Locator struct {
	Key     Key // the identity, which also gives the phase
	Foreign Key // by which Alloy places it; zero: by Key
	Fetch   Key // the hash of its URL or container, independent of other labels; zero: none

	Place Place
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
	switch name {
	case model.AddressLabel, model.SchemeLabel, model.MetricsPathLabel:
		return true
	}
	return strings.HasPrefix(name, model.ParamLabelPrefix) || strings.HasPrefix(name, "__profile_path")
}

// UsesFetchKeys reports whether all members that serve at t support Locator.Fetch.
func (v View) UsesFetchKeys(t time.Time) bool {
	for _, i := range v.older {
		if v.members[i].Serves(t) {
			return false
		}
	}
	return true
}

// Locate returns the key that places a target on the ring at t.
func (v View) Locate(s Locator, t time.Time) Key {
	if s.Place != (Place{}) && v.SharesDiscovery(t) {
		if l := s.Place.Location(); l.IsPod {
			return HostKey(l.Host)
		}
	}

	if s.Fetch != 0 && v.UsesFetchKeys(t) {
		return s.Fetch
	}
	return v.RingKey(s.Key, s.Foreign, t)
}

// OwnerOf is like Owner, for a target with several keys and a place. Depending on the Locality, a
// member on its host comes first, and then the ring is limited to the members in its zone.
func (v View) OwnerOf(s Locator, t time.Time) (Member, bool) {
	m, at := v.findOwner(v.resolveLocator(s, t), t, "")
	return m, at != noOwner
}

// SuccessorOf is like Successor, for a target with several keys and a place.
func (v View) SuccessorOf(s Locator, t time.Time) (Member, bool) {
	p := v.resolveLocator(s, t)
	m, at := v.findOwner(p, t, "")
	if at != noOwner {
		m, at = v.findOwner(p, t, m.Name)
	}
	return m, at != noOwner
}

// An Assignment is the owner of a target, with the reason.
type Assignment struct {
	Owner     Member
	Key       Key       // see Locate
	IsByHost  bool      // the owner runs on the target's host, so the ring is not used
	Token     Token     // the deciding token; its zone is that of the target, if zones apply
	LentSince time.Time // zero: the token is the owner's own
}

// Assign returns why a target has its owner at t, or false if it has none.
func (v View) Assign(s Locator, t time.Time) (Assignment, bool) {
	p := v.resolveLocator(s, t)
	m, at := v.findOwner(p, t, "")

	a := Assignment{Owner: m, Key: p.key, IsByHost: at == byHost, Token: Token{Zone: p.zone}}
	if at >= 0 {
		a.Token.At = Key(v.ring.tokens[at])
		if n := v.ring.names[at]; n&loanFlag != 0 {
			a.LentSince = v.loans[n-loanFlag].Since
		}
	}
	return a, at != noOwner
}

// ExcludeLabels returns the labels from which the TargetKey and the FetchKey of a target are derived
// if some labels must not decide its owner. key keeps those of them that tell its series apart, or
// different targets would be taken for one.
func ExcludeLabels(target labels.Labels, names []string) (key, fetch labels.Labels) {
	if len(names) == 0 {
		return target, target
	}

	b := labels.NewBuilder(target)
	for _, name := range names {
		if strings.HasPrefix(name, model.ReservedLabelPrefix) && name != model.AddressLabel {
			b.Del(name)
		}
	}

	key = b.Labels()
	return key, b.Del(names...).Labels()
}
