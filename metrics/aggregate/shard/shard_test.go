package shard

import (
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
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
		w.Write(nil, &s, &q, Window{At: (round + 1) * interval, Cut: round*interval - 1, Interval: interval}, &Counts{})
	}

	if got, want := s.groups[0].total, 8.0*inputs*(inputs-1)/2; got != want || len(q.spare) == 0 {
		t.Errorf("the total is %g, with %d spare buffers; want %g, and some", got, len(q.spare), want)
	}
}

func TestOldStartZerosAreNotCounted(t *testing.T) {
	f := func(sample wire.Sample, wantInputs int) {
		t.Helper()
		var q Queue
		sample.T = 1
		q.Add(&sample)

		var got Counts
		var s Shard
		new(Writer).Write(nil, &s, &q, Window{At: 3 * Lookback, Cut: 2 * Lookback, Interval: 1000}, &got)
		if got != (Counts{}) || s.inputCount != wantInputs {
			t.Errorf("%+v: got %+v and %d inputs; want %d", sample, got, s.inputCount, wantInputs)
		}
	}
	native := func(count float64) wire.Sample {
		h := &histogram.FloatHistogram{Schema: 3, ZeroThreshold: 0.001, Count: count, ZeroCount: count}
		return wire.Sample{Group: wire.GroupID(wire.Native), Histogram: wire.AppendHistogram(nil, h)}
	}

	f(wire.Sample{V: 0}, 0)
	f(wire.Sample{V: 0, Hint: wire.SpansGap}, 1)
	f(wire.Sample{V: 1}, 1)
	f(native(0), 0)
	f(native(1), 1)
}

func TestInputsSurviveEncoding(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	const groups = 300
	var want []input
	var in input
	for range 5000 {
		in.group = (in.group + 1) % groups
		in.flags = decodeInputFlags(byte(random.IntN(8)))
		in.v = float64(random.IntN(1000)) / 10
		switch random.IntN(8) {
		case 0:
			in.source = random.Uint64()
		case 1:
			in.t = random.Int64()
		case 2:
			in.group = random.Int32N(groups)
		case 3:
			in.resets = uint8(random.IntN(maxScore + 1))
		}
		want = append(want, in)
	}

	d := wire.NewDecoder(appendInputs(nil, want))
	if got := decodeInputs(&d, nil, groups); !slices.Equal(got, want) || d.Finish() != nil {
		t.Errorf("the inputs differ after decoding: %v", d.Err())
	}
}

// Scrapes change their order and lack some series, and every other write reads a decoded shard.
func TestAnyOrderOfSamplesFindsTheSameInputs(t *testing.T) {
	const sources, groups, interval, rounds = 20, 5, 1000, 20
	random := rand.New(rand.NewPCG(1, 2))
	s := &Shard{}
	var q Queue
	var w Writer

	for round := range int64(rounds + 1) {
		mayOmit := round%3 == 1
		at := (round + 1) * interval
		for _, source := range random.Perm(sources) {
			for g := range groups {
				if !mayOmit || random.IntN(10) > 0 {
					q.AddFloat(wire.Series{Group: wire.GroupID(g << 2), Source: uint64(source)}, at, float64(round))
				}
			}
		}
		w.Write(nil, s, &q, Window{At: at, Cut: at, Interval: interval}, &Counts{})

		s.Next = at + interval
		decoded, err := Decode(s.State())
		if err != nil {
			t.Fatal(err)
		}
		if round%2 == 0 {
			s = decoded
		}
	}

	for _, g := range s.groups {
		if g.total != sources*rounds || s.inputCount != sources*groups {
			t.Errorf("the total is %g, with %d inputs; want %d and %d", g.total, s.inputCount, sources*rounds, sources*groups)
		}
	}
}
