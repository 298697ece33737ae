package owner

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// randomView returns a View whose members join and leave within a minute.
func randomView(rnd *rand.Rand) View {
	at := func() time.Time { return time.Unix(int64(rnd.IntN(60)), 0) }
	var members []Member
	for i := range 1 + rnd.IntN(5) {
		m := Member{Name: fmt.Sprint("node-", i), Peer: i > 0}
		if rnd.IntN(3) > 0 {
			m.From = at()
		}
		if rnd.IntN(3) == 0 {
			m.Until = at()
		}
		members = append(members, m)
	}
	v := NewView(members...)
	if rnd.IntN(2) == 0 {
		v = v.WithLoans(randomLoans(rnd, v, []Key{Key(rnd.Uint64()), 1 << 62, 1 << 63}))
	}
	return v.WithQuorum(Quorum{Size: rnd.IntN(4), Timeout: time.Duration(rnd.IntN(20)) * time.Second})
}

func TestOwnersChangeOnlyAtEffectiveTimes(t *testing.T) {
	for seed := range uint64(300) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		v, key := randomView(rnd), Key(rnd.Uint64()>>1)
		effectiveTimes := map[int64]bool{}
		for _, d := range v.EffectiveTimes(time.Unix(5, 0), time.Unix(90, 0)) {
			effectiveTimes[d.Unix()] = true
		}
		if effectiveTimes[5] || effectiveTimes[91] {
			t.Errorf("seed %d: effective times out of bounds", seed)
		}
		since := time.Time{}
		for at := time.Unix(6, 0); at.Unix() <= 90; at = at.Add(time.Second) {
			before, _ := v.Owner(key, at.Add(-1))
			now, _ := v.Owner(key, at)
			if before != now && !effectiveTimes[at.Unix()] {
				t.Errorf("seed %d: %s goes from %q to %q, which is not an effective time", seed, at, before.Name, now.Name)
			}
			if before.Name != now.Name {
				since = at
			}
			if got, former := v.LastChange(key, at); !since.IsZero() && (!got.Equal(since) || (got.Equal(at) && former.Name != before.Name)) {
				t.Errorf("seed %d: at %s %q is the owner since %s; want %s", seed, at, now.Name, got, since)
			}
		}
	}
}

func TestSuccessorOwnsKeyOnceOwnerIsRemoved(t *testing.T) {
	now := time.Unix(100, 0)
	for n := range 6 {
		var members []Member
		for i := range n {
			members = append(members, Member{Name: fmt.Sprint("node-", i)})
		}
		v := NewView(members...)
		for i := range 200 {
			key := StringKey(fmt.Sprint(i))
			m, _ := v.Owner(key, now)
			var others []Member
			for _, o := range members {
				if o.Name != m.Name {
					others = append(others, o)
				}
			}
			want, has := NewView(others...).Owner(key, now)
			if got, ok := v.Successor(key, now); ok != has || got != want {
				t.Fatalf("of %d members %q, %t is the successor of %q; want %q, %t", n, got.Name, ok, m.Name, want.Name, has)
			}
		}
	}
}

func TestDerivedViewHasItsOwnDates(t *testing.T) {
	f := func(v View, want int) View {
		t.Helper()
		if got := v.EffectiveTimes(time.Time{}, time.Unix(100, 0)); len(got) != want {
			t.Errorf("got %v, want %d dates", got, want)
		}
		return v
	}

	first := f(NewView(Member{Name: "a", From: time.Unix(1, 0)}), 1)
	f(first.With(Member{Name: "a"}), 0)
	f(first.WithLoans([]Loan{{Holder: "a", From: time.Unix(2, 0)}}), 2)
	f(first.WithQuorum(Quorum{Size: 2, Timeout: time.Second}), 2)
	f(first, 1)
}
