package keyindex

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestIndexEqualsASearch(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for capacity := range 70 {
		x, keys := New[uint64](capacity), []uint64{}
		for {
			key := random.Uint64N(100) << 40
			want := slices.Index(keys, key)
			if got, ok := x.Find(key); got != want || ok != (want >= 0) {
				t.Fatalf("%d is at %d, %t in %v", key, got, ok, keys)
			}
			if len(keys) == capacity {
				break
			}
			if x.Add(key) != (want < 0) {
				t.Fatalf("Add(%d) is wrong for %v", key, keys)
			}
			if want < 0 {
				keys = append(keys, key)
			}
		}
	}
}

func TestResetLeavesAnEmptyIndexWithTheCapacity(t *testing.T) {
	checkEmptying(t, (*Index[uint64]).Reset)
}

func TestReuseLeavesAnEmptyIndexWithTheCapacity(t *testing.T) {
	checkEmptying(t, (*Index[uint64]).Reuse)
}

func checkEmptying(t *testing.T, empty func(x *Index[uint64], capacity int)) {
	var x Index[uint64]
	for _, capacity := range []int{0, 100, 101, 60, 10, 100, 1000, 0} {
		empty(&x, capacity)
		for key := range uint64(capacity) {
			if !x.Add(key) {
				t.Fatalf("capacity %d: the key %d is left over", capacity, key)
			}
		}
		if x.Contains(uint64(capacity)) {
			t.Errorf("capacity %d: an old key is found", capacity)
		}
	}
}

func BenchmarkFill(b *testing.B) {
	const n = 100_000
	b.Run("index", func(b *testing.B) {
		for b.Loop() {
			x := New[uint64](n)
			for key := range uint64(n) {
				x.Add(key)
			}
		}
	})
	b.Run("map", func(b *testing.B) {
		for b.Loop() {
			m := make(map[uint64]int32, n)
			for key := range uint64(n) {
				if _, ok := m[key]; !ok {
					m[key] = int32(len(m))
				}
			}
		}
	})
}
