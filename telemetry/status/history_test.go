package status

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
	"unsafe"

	"github.com/google/go-cmp/cmp"
)

// A Past behaves like a list of the last scrapes, except that it keeps only the latest error text.
func TestPastListsRecentScrapes(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var p Past
	var all []Scrape
	for n := range 3 * maxScrapes {
		slot := time.UnixMilli(1_700_000_000_000 + int64(n)*15_000)
		s := Scrape{
			Slot: slot, At: slot.Add(time.Duration(r.IntN(90)) * time.Millisecond),
			Duration: time.Duration(r.IntN(1e6)) * time.Microsecond,
			Bytes:    r.IntN(1e6), Samples: r.IntN(1e4), Kept: r.IntN(1e4),
		}
		if r.IntN(3) == 0 {
			s.Err = fmt.Sprintf("error %d", n/7)
		}
		p.Add(s)
		all = append(all, s)
		if diff := cmp.Diff(referenceList(all), p.List()); diff != "" {
			t.Fatalf("after %d scrapes: %s", n+1, diff)
		}
		if diff := cmp.Diff(s, p.Last()); diff != "" {
			t.Fatalf("scrape %d: %s", n, diff)
		}
	}
}

// referenceList returns the expected result of List after adding all.
func referenceList(all []Scrape) []Scrape {
	out := append([]Scrape{}, all[max(0, len(all)-maxScrapes):]...)
	last, other := "", false
	for i := len(out) - 1; i >= 0; i-- {
		if out[i].Err == "" {
			continue
		}
		if last == "" {
			last = out[i].Err
		}
		other = other || out[i].Err != last
		if other {
			out[i].Err = errNotRetained
		}
	}
	return out
}

func TestPastReportsSizeAndWeight(t *testing.T) {
	var p Past
	for _, s := range []Scrape{{Bytes: 5, Samples: 1}, {Bytes: 7, Samples: 2, Err: "in part"}, {Err: "down"}} {
		p.Add(s)
	}
	if p.Weight() != 7 || p.Size() != 1 {
		t.Errorf("it had %d bytes and %d samples", p.Weight(), p.Size())
	}
}

// Oversized values are clamped to the maximum, and a start before the slot is clamped to the slot.
func TestPackScrapeClampsValues(t *testing.T) {
	slot := time.UnixMilli(1_700_000_000_000)
	f := func(in, want Scrape) {
		t.Helper()
		in.Slot, want.Slot = slot, slot
		if diff := cmp.Diff(want, packScrape(in).toScrape(in.Err)); diff != "" {
			t.Error(diff)
		}
	}
	f(Scrape{At: slot.Add(-time.Second), Bytes: -1}, Scrape{At: slot})
	f(Scrape{At: slot.Add(100 * time.Hour), Duration: 100 * time.Hour, Err: "e"},
		Scrape{At: slot.Add(maxLate * time.Millisecond), Duration: maxDuration * time.Microsecond, Err: "e"})
	if size := unsafe.Sizeof(packedScrape{}); size != 24 {
		t.Errorf("a packedScrape has %d bytes", size)
	}
}
