package wire

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// newAuditedBlock returns an empty block in which every piece is verified.
func newAuditedBlock(kind uint8) (*Block, *Audit) {
	b, a := new(Block), &Audit{Every: 1}
	b.Reset(kind, 0, 1)
	b.WatchedBy(a)
	return b, a
}

// decodeBlock decodes b as a receiver would.
func decodeBlock(t *testing.T, b *Block) []sinktest.Point {
	t.Helper()
	raw := decodeSnappy(t, recordOf(t, b).Body)
	if b.Kind == KindWrite2 {
		return decode2(t, raw)
	}
	return decode1(t, raw)
}

func TestAuditPassesIntactBlocks(t *testing.T) {
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 0))
		b, a := newAuditedBlock(KindWrite1 + uint8(seed%2))
		tab, id := NewTable(2), telemetry.NewSinkID()
		single := NewTable(1)
		for range 10 {
			fillBlock(r, single, b, 10)
			list := randomRun(r, tab, id)
			b.AddSamplesLocked(View{Table: tab, ID: id, Variant: r.IntN(2)}, list, math.MaxInt)
			if r.IntN(3) == 0 {
				b.Pack()
			}
		}
		recordOf(t, b)
		if b.Checked == 0 || b.Damaged != 0 || b.Torn != 0 || a.Plain {
			t.Fatalf("seed %d: verdict %+v, plain is %v; want no damage", seed, b.Verdict, a.Plain)
		}
	}
}

// A seriesPool holds the series for blocks that a test corrupts.
type seriesPool struct {
	tab  *Table
	id   telemetry.SinkID
	text []string // labels by number
}

func newSeriesPool(series int) *seriesPool {
	p := &seriesPool{tab: NewTable(1), id: telemetry.NewSinkID()}
	for i := range series {
		lset := labels.FromStrings("__name__", fmt.Sprint("metric_", i/10), "instance", "10.0.0.1:9100", "job", "node",
			"le", fmt.Sprint(i%10), "path", strings.Repeat("/long", 1+i))
		p.tab.Resolve([]telemetry.Labels{lset}, &telemetry.Metadata{Family: fmt.Sprint("metric_", i/10), Type: "counter", Help: fmt.Sprint("Help ", i/10)})
		p.text = append(p.text, lset.String())
	}
	return p
}

// makeSamples returns one sample per series with the given timestamp.
func (p *seriesPool) makeSamples(r *rand.Rand, at int64) (list []telemetry.Sample, want []sinktest.Point) {
	for i, text := range p.text {
		s := telemetry.Sample{Handle: p.id.Handle(i), T: at, V: randomValue(r)}
		list = append(list, s)
		want = append(want, sinktest.Point{Series: text, T: at, V: s.V})
	}
	return list, want
}

// Corruption at any stage is detected in the affected piece, and the receiver gets correct data
// then and afterwards. If the table is corrupt, no series with wrong labels is sent.
func TestAuditCatchesEveryStage(t *testing.T) {
	f := func(stage string, kinds []uint8, torn bool, damage func(r *rand.Rand, p *seriesPool, b *Block)) {
		t.Helper()
		for seed := range uint64(12) {
			for _, kind := range kinds {
				r := rand.New(rand.NewPCG(seed, 7))
				p, at := newSeriesPool(60), int64(1_700_000_000_000)
				b, a := newAuditedBlock(kind)
				list, want := p.makeSamples(r, at)
				b.AddSamplesLocked(View{Table: p.tab, ID: p.id}, list[:30], math.MaxInt)
				damage(r, p, b)
				b.AddSamplesLocked(View{Table: p.tab, ID: p.id}, list[30:], math.MaxInt)
				b.Pack()
				more, wantMore := p.makeSamples(r, at+5000)
				b.AddSamplesLocked(View{Table: p.tab, ID: p.id}, more, math.MaxInt)
				want = append(want, wantMore...)

				got := decodeBlock(t, b)
				if b.Damaged == 0 || !a.Plain {
					t.Fatalf("%s, kind %d, seed %d: not found", stage, kind, seed)
				}
				if (b.Torn > 0) != torn || p.tab.Torn() != torn {
					t.Fatalf("%s, kind %d, seed %d: %d series torn; want some: %v", stage, kind, seed, b.Torn, torn)
				}
				if b.Samples != len(got) {
					t.Fatalf("%s, kind %d, seed %d: block counts %d samples and has %d", stage, kind, seed, b.Samples, len(got))
				}
				if !torn {
					checkPoints(t, got, want)
				}
				for _, g := range got {
					if !slices.ContainsFunc(want, func(w sinktest.Point) bool { return samePoint(g, w) }) {
						t.Fatalf("%s, kind %d, seed %d: a wrong sample was sent: %+v", stage, kind, seed, g)
					}
				}
			}
		}
	}
	both, second := []uint8{KindWrite1, KindWrite2}, []uint8{KindWrite2}

	f("encoder", both, false, func(r *rand.Rand, _ *seriesPool, b *Block) {
		b.series[r.IntN(len(b.series))] ^= 1 << r.IntN(8)
	})
	f("compressor, a bit", both, false, func(r *rand.Rand, _ *seriesPool, b *Block) {
		b.encode = func(dst, raw []byte) []byte {
			out := s2.EncodeSnappy(dst, raw)
			_, head := binary.Uvarint(out)
			out[head+r.IntN(len(out)-head)] ^= 1 << r.IntN(8)
			return out
		}
	})
	f("compressor, the end", both, false, func(r *rand.Rand, _ *seriesPool, b *Block) {
		b.encode = func(dst, raw []byte) []byte {
			out := s2.EncodeSnappy(dst, raw)
			return out[:len(out)-1-r.IntN(10)]
		}
	})
	f("references", second, false, func(r *rand.Rand, p *seriesPool, b *Block) {
		short, common := &b.sym.short, 1+r.IntN(2) // labels that every series has
		short[common].bytes = short[common+r.IntN(2)+1].bytes
	})
	f("symbols", second, false, func(r *rand.Rand, _ *seriesPool, b *Block) {
		str := b.sym.symbolAt(uint32(1 + r.IntN(len(b.sym.offsets)-1)))
		str[r.IntN(len(str))] ^= 1
	})
	f("labels", both, true, func(r *rand.Rand, p *seriesPool, _ *Block) {
		b := p.tab.pairs.encodedLabel(pair(r.IntN(5)))
		b[len(b)-1] ^= 1
	})
	f("numbers of labels", both, true, func(r *rand.Rand, p *seriesPool, _ *Block) {
		at := p.tab.pairs.offsets
		at[3], at[1+r.IntN(2)] = at[1+r.IntN(2)], at[3]
	})
	f("records", both, true, func(r *rand.Rand, p *seriesPool, _ *Block) {
		record := p.tab.recordAt(uint32(30 + r.IntN(30)))
		record[1+r.IntN(5)] ^= 1
	})
	f("entries", both, true, func(r *rand.Rand, p *seriesPool, _ *Block) {
		p.tab.entries[30+r.IntN(30)].offset = p.tab.entries[r.IntN(30)].offset
	})
}

// A flipped bit is detected unless the piece still decodes to the same bytes.
func TestAuditDetectsEveryFlippedBit(t *testing.T) {
	for _, kind := range []uint8{KindWrite1, KindWrite2} {
		p := newSeriesPool(15)
		b, _ := newAuditedBlock(kind)
		list, _ := p.makeSamples(rand.New(rand.NewPCG(1, 1)), 1_700_000_000_000)
		b.AddSamplesLocked(View{Table: p.tab, ID: p.id}, list, math.MaxInt)
		elements := b.appendElements(nil, b.series)
		if !b.matchesShadow(elements) {
			t.Fatalf("kind %d: differs before anything was flipped", kind)
		}
		for bit := range 8 * len(elements) {
			elements[bit/8] ^= 1 << (bit % 8)
			if b.matchesShadow(elements) {
				if raw, err := b.decodeElements(elements, len(b.series)); err != nil || string(raw) != string(b.series) {
					t.Errorf("kind %d: bit %d of %d bytes is not detected", kind, bit, len(elements))
				}
			}
			elements[bit/8] ^= 1 << (bit % 8)
		}
	}
}

// Verification starts with the first piece.
func TestAuditVerifiesEveryNthPiece(t *testing.T) {
	p, a := newSeriesPool(60), &Audit{Every: 4}
	list, _ := p.makeSamples(rand.New(rand.NewPCG(1, 1)), 1_700_000_000_000)
	checked := 0
	for piece := range 20 {
		var b Block
		b.Reset(KindWrite1, 0, 1)
		b.WatchedBy(a)
		b.AddSamplesLocked(View{Table: p.tab, ID: p.id}, list, math.MaxInt)
		b.Pack()
		checked += b.Checked
		if checked != piece/4+1 {
			t.Errorf("%d pieces of %d were checked; want %d", checked, piece+1, piece/4+1)
		}
	}
}

// Arbitrary labels, timestamps and values arrive unchanged.
func FuzzRun(f *testing.F) {
	f.Add("a", "b", "c", strings.Repeat("long", 20), int64(1_700_000_000_000), uint64(0))
	f.Add("__name__", "up", "", "", int64(-1), math.Float64bits(math.NaN()))
	f.Fuzz(func(t *testing.T, name1, value1, name2, value2 string, at int64, bits uint64) {
		lset := labels.NewBuilder(labels.EmptyLabels()).Set(name1, value1).Set(name2, value2).Set("x", "y").Labels()
		for _, kind := range []uint8{KindWrite1, KindWrite2} {
			p := newSeriesPool(4)
			n, _, ok := p.tab.Resolve([]telemetry.Labels{lset}, nil)
			if !ok {
				t.Fatal("a series with labels is not accepted")
			}
			b, a := newAuditedBlock(kind)
			s := telemetry.Sample{Handle: p.id.Handle(n), T: at, V: math.Float64frombits(bits)}
			other := telemetry.Sample{Handle: p.id.Handle(3), T: at, V: 1}
			b.AddSamplesLocked(View{Table: p.tab, ID: p.id}, []telemetry.Sample{other, s, other}, math.MaxInt)
			checkPoints(t, decodeBlock(t, b), []sinktest.Point{
				{Series: p.text[3], T: at, V: 1},
				{Series: lset.String(), T: at, V: s.V},
				{Series: p.text[3], T: at, V: 1},
			})
			if a.Plain || b.Checked == 0 {
				t.Errorf("verdict %+v, plain is %v", b.Verdict, a.Plain)
			}
		}
	})
}
