package aggregate

import (
	"math/rand/v2"
	"testing"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

func TestInputTableEqualsAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	table := newInputTable()
	want := map[wire.Series]int{}

	for range 10_000 {
		series := wire.Series{Group: wire.GroupID(random.IntN(20)), Source: random.Uint64N(20)}
		table.identity.Series = series
		index := table.acquire()
		if known, isKnown := want[series]; (isKnown && index != known) || table.at(index).Series != series {
			t.Fatalf("%v has the index %d; want %d", series, index, known)
		}
		want[series] = index

		if random.IntN(3) == 0 {
			table.remove(index)
			delete(want, series)
		}
		if table.count() != len(want) {
			t.Fatalf("the table has %d inputs; want %d", table.count(), len(want))
		}
	}
}

func TestAnInputKeepsAnyNumberOfHolds(t *testing.T) {
	const holds = 70_000
	table := newInputTable()
	for range holds {
		table.acquire()
	}

	for left := holds - 1; left >= 0; left-- {
		if wasLast := table.dropHold(0); wasLast != (left == 0) {
			t.Fatalf("with %d holds left, dropHold returns %t", left, wasLast)
		}
	}
}

func TestRemovedInputsLeaveNoTexts(t *testing.T) {
	table := newInputTable()
	for n := range uint64(10) {
		table.identity.Series = wire.Series{Group: wire.GroupID(1 + n), Source: n}
		index := table.acquire()
		table.natives[index] = &nativeInput{}
		table.setNativeSeries(table.natives[index], wire.Series{Group: wire.GroupID(100 + n)})

		table.remove(index)
	}

	if len(table.descriptors)+len(table.sources)+len(table.natives) > 0 {
		t.Errorf("%d descriptors, %d sources and %d histograms are left", len(table.descriptors), len(table.sources), len(table.natives))
	}
}
