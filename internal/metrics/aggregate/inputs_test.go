package aggregate

import (
	"math/rand/v2"
	"testing"

	"github.com/divvy-collector/divvy/internal/metrics/aggregate/wire"
)

func TestInputTableEqualsAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	table := newInputTable()
	want := map[wire.Series]int{}

	for range 10_000 {
		series := wire.Series{Group: wire.GroupID(random.IntN(20)), Source: random.Uint64N(20)}
		table.identity.Series = series
		index := table.acquire()
		if known, isKnown := want[series]; (isKnown && index != known) || table.list[index].Series != series {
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
