package scrape

import (
	"encoding/binary"
	"testing"

	"github.com/divvy-collector/divvy/base/memory"
)

func TestOnlyMissingSeriesHaveEnded(t *testing.T) {
	f := func(before, after, want string) {
		t.Helper()
		got, err := listEndedSeries(encodeLastPage([]byte(before)), encodeLastPage([]byte(after)), &memory.Reservation{})
		if string(got) != want || err != nil {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}

	f("x 1\ny 2\n", "y 3\nx 4\nz 5\n", "")
	f("x 1\ny 2\n", "", "x 1\ny 2\n")
	f("x{a=\"b c\"} 1\nx{a=\"b d\"} 1\n", "x{a=\"b c\"} 0\n", "x{a=\"b d\"} 1\n")
	f("# TYPE x gauge\nx 1\n", "# TYPE x gauge\n", "# TYPE x gauge\nx 1\n")
}

func TestInvalidPageIsRejected(t *testing.T) {
	for _, p := range []encodedPage{{0xff}, encodeLastPage([]byte("x 1\n"))[:3], binary.AppendUvarint(nil, maxBytes+1)} {
		if _, err := listEndedSeries(p, nil, &memory.Reservation{}); err == nil {
			t.Errorf("%x was accepted", p)
		}
	}
}
