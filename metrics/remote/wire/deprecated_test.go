package wire

import "testing"

func TestMergeableAcceptsOnlyVersion1Samples(t *testing.T) {
	f := func(first, second uint8, want bool) {
		t.Helper()
		if got := Mergeable(Record{Kind: first}, Record{Kind: second}); got != want {
			t.Errorf("Mergeable(kind %d, kind %d) = %v; want %v", first, second, got, want)
		}
	}
	f(KindWrite1, KindWrite1, true)
	f(KindWrite1, KindWrite2, false)
	f(KindMetadata1, KindWrite1, false)
	f(KindWrite2, KindWrite2, false)
	f(KindMetadata1, KindMetadata1, false)
}
