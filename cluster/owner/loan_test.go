package owner

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// randomLoans draws loans of some keys, among them tokens of the ring, to members
// and to others, with windows within a minute.
func randomLoans(rnd *rand.Rand, v View, keys []Key) []Loan {
	at := func() time.Time { return time.Unix(int64(rnd.IntN(60)), 0) }
	var loans []Loan
	for range rnd.IntN(40) {
		l := Loan{At: keys[rnd.IntN(len(keys))], Holder: fmt.Sprint("node-", rnd.IntN(6)), From: at(), Since: at()}
		if rnd.IntN(3) == 0 {
			l.At = Key(v.ring.tokens[rnd.IntN(len(v.ring.tokens))])
		}
		if rnd.IntN(2) == 0 {
			l.Until = at()
		}
		loans = append(loans, l)
	}
	return loans
}

// naiveOwnerWithLoans scans all tokens for the nearest active one, clockwise. On a tie, loans come
// first, and the newest of them wins.
func naiveOwnerWithLoans(v View, loans []Loan, key Key, t time.Time) string {
	best, holder := uint64(0), ""
	since, borrowed := time.Time{}, false
	serves := func(name string) bool {
		return slices.ContainsFunc(v.members, func(m Member) bool { return m.Name == name && m.Serves(t) })
	}
	for _, l := range loans {
		if t.Before(l.From) || (!l.Until.IsZero() && !t.Before(l.Until)) || !serves(l.Holder) {
			continue
		}
		d := uint64(l.At - key)
		younger := l.Since.After(since) || (l.Since.Equal(since) && l.Holder < holder)
		if !borrowed || d < best || (d == best && younger) {
			best = d
			holder = l.Holder
			since = l.Since
			borrowed = true
		}
	}
	for _, name := range v.names() {
		for _, token := range tokensOf([]string{name}) {
			if d := token - uint64(key); serves(name) && (holder == "" || d < best) {
				best, holder = d, name
			}
		}
	}
	return holder
}

func TestOwnerWithLoansMatchesNaiveRing(t *testing.T) {
	borrowed := 0
	for seed := range uint64(100) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		v := randomView(rnd).WithQuorum(Quorum{})
		keys := make([]Key, 30)
		for i := range keys {
			keys[i] = Key(rnd.Uint64())
		}
		loans := randomLoans(rnd, v, keys)
		lending := v.WithLoans(loans)
		for range 30 {
			key, at := keys[rnd.IntN(len(keys))], time.Unix(int64(rnd.IntN(60)), 0)
			got, _ := lending.Owner(key, at)
			if want := naiveOwnerWithLoans(v, loans, key, at); got.Name != want {
				t.Fatalf("seed %d: owner of %016x at %s is %q; want %q", seed, uint64(key), at, got.Name, want)
			}
			if m, _ := v.Owner(key, at); m != got {
				borrowed++
			}
		}
	}
	if borrowed == 0 {
		t.Error("no loan counted")
	}
}

// Removed loans leave no trace, and a View keeps its loans when its members change.
func TestLoansAreReplacedAndStayWithTheView(t *testing.T) {
	now := time.Unix(100, 0)
	v := viewOf(nodeNames(4)...)
	key := Key(1 << 40)
	m, _ := v.Owner(key, now)
	other := "node-0"
	if m.Name == other {
		other = "node-1"
	}
	f := func(v View, want string) {
		t.Helper()
		if got, _ := v.Owner(key, now); got.Name != want {
			t.Errorf("owner is %s; want %s", got.Name, want)
		}
	}
	lending := v.WithLoans([]Loan{{At: key, Holder: other}})
	f(lending, other)
	f(lending.WithLoans(nil), m.Name)
	f(lending.With(viewOf(nodeNames(5)...).members...), other)
	f(lending.With(Member{Name: m.Name}), m.Name)
	f(lending.With(Member{Name: m.Name}).With(v.members...), other)
	if got := lending.WithLoans(nil); !slices.Equal(got.ring.tokens, v.ring.tokens) || got.Digest(now) != v.Digest(now) {
		t.Error("the removed loan still affects the ring or the digest")
	}
	if successor, _ := lending.Successor(key, now); successor != m {
		t.Errorf("the successor for the lent key is %s; want %s", successor.Name, m.Name)
	}
}

func BenchmarkOwnerAmong100NodesWithLoans(b *testing.B) {
	names, now := nodeNames(100), time.Now()
	rnd := rand.New(rand.NewPCG(5, 6))
	keys := make([]Key, 100_000)
	for i := range keys {
		keys[i] = Key(rnd.Uint64())
	}
	for _, n := range []int{0, 1000, 10_000} {
		loans := make([]Loan, n)
		for i := range loans {
			loans[i] = Loan{At: Key(rnd.Uint64()), Holder: names[i%len(names)]}
		}
		v := viewOf(names...).WithLoans(loans)
		b.Run(fmt.Sprint("loans=", n), func(b *testing.B) {
			for b.Loop() {
				for _, k := range keys {
					v.Owner(k, now)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(keys)), "ns/key")
		})
	}
}

func BenchmarkWithLoans(b *testing.B) {
	names := nodeNames(100)
	loans := make([]Loan, 5000)
	rnd := rand.New(rand.NewPCG(5, 6))
	for i := range loans {
		loans[i] = Loan{At: Key(rnd.Uint64()), Holder: names[i%len(names)]}
	}
	v := viewOf(names...)
	for b.Loop() {
		v.WithLoans(loans)
	}
}
