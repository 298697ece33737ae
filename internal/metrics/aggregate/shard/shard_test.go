package shard

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/internal/metrics/aggregate/wire"
)

func TestFloatsKeepAllTheirBits(t *testing.T) {
	want := []uint64{0, 1, 1 << 63, math.MaxUint64, value.StaleNaN, math.Float64bits(0.1), math.Float64bits(17)}

	// The end of a segment is read differently, so each float is the last one once.
	for count := range len(want) + 1 {
		var e wire.Encoder
		for _, bits := range want[:count] {
			e.AddFloat(wire.Series{}, 1, math.Float64frombits(bits))
		}

		r := wire.NewReader(e.Seal(nil))
		for _, bits := range want[:count] {
			if !r.Next() || math.Float64bits(r.V) != bits {
				t.Errorf("got %x; want %x", math.Float64bits(r.V), bits)
			}
		}
	}
}

func TestDescriptorsSurviveSharing(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	drawText := func() string {
		return strings.Repeat("a", random.IntN(300)) + "b"[:random.IntN(2)] + strings.Repeat("a", random.IntN(300))
	}

	for range 2000 {
		text, previous := drawText(), drawText()
		d := wire.NewDecoder(appendDescriptor(nil, text, previous))
		if got := decodeDescriptor(&d, previous); got != text || d.Finish() != nil {
			t.Fatalf("%q after %q is decoded as %q, %v", text, previous, got, d.Err())
		}
	}
}

// The samples of an interval fill several segments, and some of them wait for a later write.
func TestReusedBuffersLoseNoSample(t *testing.T) {
	const inputs, interval = 2000, 1000
	var s Shard
	var q Queue
	var w Writer

	for round := int64(1); round <= 10; round++ {
		for source := range int64(inputs) {
			t := round*interval + source*interval/inputs
			q.AddFloat(wire.Series{Source: uint64(source)}, t, float64((round-1)*source))
		}
		w.Write(&s, &q, Window{At: (round + 1) * interval, Cut: round*interval - 1, Interval: interval}, &Counts{})
	}

	if got, want := s.groups[0].total, 8.0*inputs*(inputs-1)/2; got != want || len(q.spare) == 0 {
		t.Errorf("the total is %g, with %d spare buffers; want %g, and some", got, len(q.spare), want)
	}
}
