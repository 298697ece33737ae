package owner

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func areRingsEqual(a, b *ring) bool {
	return slices.Equal(a.tokens, b.tokens) && slices.Equal(a.names, b.names) && slices.Equal(a.first, b.first) && a.shift == b.shift
}

// drawNames returns a sorted random subset of 12 names, which may be empty or complete.
func drawNames(rnd *rand.Rand) []string {
	names := nodeNames(12)
	rnd.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return slices.Sorted(slices.Values(names[:rnd.IntN(len(names)+1)]))
}

func TestMergedRingEqualsBuiltRing(t *testing.T) {
	f := func(mask uint64) {
		t.Helper()
		computeTokens := func(names []string) []uint64 {
			tokens := tokensOf(names)
			for i := range tokens {
				tokens[i] &= mask
			}
			return tokens
		}
		for seed := range uint64(20) {
			rnd := rand.New(rand.NewPCG(seed, 7))
			var merged *ring
			var oldNames []string
			for range 20 {
				names := drawNames(rnd)
				merged = merged.replaceNames(oldNames, names, computeTokens)
				if !areRingsEqual(merged, newRing(computeTokens(names))) {
					t.Fatalf("mask %016x, seed %d: the rings differ after the change from %v to %v", mask, seed, oldNames, names)
				}
				oldNames = names
			}
		}
	}
	f(1<<64 - 1)
	f(0xFFC << 52) // 1,024 distinct tokens, which collide within and between names
}

func TestChangedViewEqualsNewViewWithTheSameLoans(t *testing.T) {
	for seed := range uint64(20) {
		rnd := rand.New(rand.NewPCG(seed, 8))
		all := nodeNames(12)
		tokens := tokensOf(all)
		var loans []Loan
		for range seed % 5 { // half of them have the position of a node's own token
			loans = append(loans, Loan{At: Key(tokens[rnd.IntN(len(tokens))] + rnd.Uint64N(2)), Holder: all[rnd.IntN(len(all))]})
		}
		v := View{}.WithLoans(loans)
		for range 20 {
			names := drawNames(rnd)
			previous, previousTokens := v, []uint64(nil)
			if v.ring != nil {
				previousTokens = slices.Clone(v.ring.tokens)
			}
			want := viewOf(names...).WithLoans(loans)
			v = v.With(want.Members()...)
			if !areRingsEqual(v.ring, want.ring) || !slices.Equal(v.loans, want.loans) {
				t.Fatalf("seed %d: the Views differ after the change from %v to %v", seed, previous.names(), names)
			}
			if previous.ring != nil && !slices.Equal(previous.ring.tokens, previousTokens) {
				t.Fatalf("seed %d: the previous View was modified", seed)
			}
		}
	}
}

func BenchmarkAddName(b *testing.B) {
	for _, nodes := range []int{100, 500, 2000} {
		v, members := viewOf(nodeNames(nodes-1)...), viewOf(nodeNames(nodes)...).Members()
		f := func(name string, from View) {
			b.Run(fmt.Sprintf("%s/%d", name, nodes), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					from.With(members...)
				}
			})
		}
		f("build", View{})
		f("merge", v)
	}
}
