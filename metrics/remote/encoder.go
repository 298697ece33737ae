package remote

import (
	"slices"

	"github.com/prometheus/prometheus/model/exemplar"

	"github.com/divvy-collector/divvy/metrics/remote/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// An encoder writes one batch into the blocks of one lane of one endpoint. Its
// methods need the tables of st locked for reading, and the lock of the endpoint
// if they fill its blocks.
type encoder struct {
	e       *endpoint
	st      *state
	set     *Endpoint
	blocks  *blockSet
	lane    int
	kind    uint8       // of the blocks
	variant int         // of the endpoint in the current generation
	known   bool        // the endpoint is in the current generation
	block   *wire.Block // being filled; nil: none yet
	before  int         // size of block when the encoder began with it

	uncounted bool // omitted items are not counted, because the batch is a copy
}

// newEncoder returns an encoder for one batch.
func newEncoder(e *endpoint, st *state, set *Endpoint, lane int) encoder {
	c := encoder{e: e, st: st, set: set, blocks: &e.blocks, lane: lane, kind: e.kind()}
	c.variant, c.known = st.current.of[e]
	return c
}

// addLocked encodes all of b that the endpoint takes.
func (c *encoder) addLocked(b *telemetry.Batch) {
	starts := b.Starts
	if c.kind != wire.KindWrite2 {
		starts = nil // it has no room for them
	}
	exemplars := c.exemplarsOf(b)
	with := annotationsOf(exemplars, c.kind)
	for i := 0; i < len(b.Samples); {
		until := len(b.Samples)
		if len(starts) > 0 {
			until = min(until, max(i, starts[0].Index))
		}
		if n := with.first(b.Samples[i:until]); n >= 0 {
			until = i + n
		}
		if i < until {
			if n := c.addRunLocked(b.Samples[i:until]); n > 0 {
				i += n
				continue
			}
		}
		start := int64(0)
		if len(starts) > 0 && starts[0].Index <= i {
			start, starts = starts[0].T, starts[1:]
		}
		c.addSampleLocked(b.Samples[i], start, with.take(b.Samples[i].Handle))
		i++
	}
	c.addHistogramsLocked(b.Histograms, with)
	c.addExemplarsLocked(exemplars, with, c.orphansOf(b, exemplars))
	c.settle()
}

// exemplarsOf returns the exemplars of b, or counts them as dropped where the
// endpoint wants none.
func (c *encoder) exemplarsOf(b *telemetry.Batch) []telemetry.ExemplarSample {
	if c.set.Exemplars {
		return b.Exemplars
	}
	if !c.uncounted {
		c.e.metrics.skippedExemplars.Add(float64(len(b.Exemplars)))
	}
	return nil
}

// annotations are exemplars that go with the sample of their series, by series.
type annotations map[telemetry.Handle][]exemplar.Exemplar

// annotationsOf returns list as 2.0 wants it; nil for 1.0, where each goes by
// itself.
func annotationsOf(list []telemetry.ExemplarSample, kind uint8) annotations {
	if len(list) == 0 || kind != wire.KindWrite2 {
		return nil
	}
	of := make(annotations, len(list))
	for _, s := range list {
		of[s.Handle] = append(of[s.Handle], s.Exemplar)
	}
	return of
}

// first returns the place of the first sample with exemplars, or less than none.
func (a annotations) first(list []telemetry.Sample) int {
	if len(a) == 0 {
		return -1
	}
	return slices.IndexFunc(list, func(s telemetry.Sample) bool { return a[s.Handle] != nil })
}

// take returns the exemplars of a series, once.
func (a annotations) take(h telemetry.Handle) []exemplar.Exemplar {
	list := a[h]
	delete(a, h)
	return list
}

// addRunLocked encodes the samples that list begins with, as far as they are of
// the current generation and a block has room. It returns how many it went
// through, 0 if the first wants addSampleLocked.
func (c *encoder) addRunLocked(list []telemetry.Sample) (n int) {
	if _, ok := c.line(list[0].Handle); !ok || !c.known {
		return 0 // a block is not opened for nothing
	}
	g := c.st.current
	view := wire.View{Table: g.table, ID: g.id, Variant: c.variant}
	return c.room().AddSamplesLocked(view, list, c.set.Queue.MaxSamples)
}

// addSampleLocked encodes one sample, if the endpoint takes it.
func (c *encoder) addSampleLocked(s telemetry.Sample, start int64, with []exemplar.Exemplar) {
	if l, ok := c.line(s.Handle); ok {
		c.room().AddSample(l, s, start, with...)
	}
}

// addHistogramsLocked encodes native histograms, or counts them as dropped
// where the endpoint leaves them out.
func (c *encoder) addHistogramsLocked(list []telemetry.HistogramSample, with annotations) {
	var off, custom int
	for _, s := range list {
		l, ok := c.line(s.Handle)
		if !ok {
			continue
		}
		switch c.omits(s) {
		case "":
			c.room().AddHistogram(l, s, with.take(s.Handle)...)
		case histogramsOff:
			off++
		case customBucketsIn1:
			custom++
		}
	}
	c.countOmitted(histogramsOff, off)
	c.countOmitted(customBucketsIn1, custom)
}

// An omission is why an endpoint leaves out native histograms, as metrics have
// it; empty: it does not.
type omission string

const (
	histogramsOff    omission = "send_native_histograms"    // is not set
	customBucketsIn1 omission = "nhcb_in_rw1_not_supported" // 1.0 has no room for bounds of their own
)

// remedies say in the log what is left out, and how to have it sent.
var remedies = map[omission]string{
	histogramsOff: "native histograms and their exemplars are not sent to this endpoint; " +
		"to send them, set send_native_histograms = true in its block",
	customBucketsIn1: "native histograms with custom buckets and their exemplars are not sent to this endpoint, " +
		"because remote write 1.0 cannot carry them; if the receiver understands 2.0, set protobuf_message = \"" + Message2 + "\" in its block",
}

// omits returns why the endpoint leaves s out.
func (c *encoder) omits(s telemetry.HistogramSample) omission {
	switch {
	case !c.set.NativeHistograms:
		return histogramsOff
	case c.kind != wire.KindWrite2 && customBuckets(s):
		return customBucketsIn1
	}
	return ""
}

// countOmitted counts n native histograms as dropped. The first time it also
// says so in the log: this one line in the life of an endpoint is all that is
// written with its lock held.
func (c *encoder) countOmitted(why omission, n int) {
	if n == 0 || c.uncounted {
		return
	}
	counter := c.e.metrics.droppedHistograms.WithLabelValues(string(why))
	if valueOf(counter) == 0 {
		c.e.Logger().Warn(remedies[why])
	}
	counter.Add(float64(n))
}

// customBuckets reports whether the bounds of s are its own, not those of a schema.
func customBuckets(s telemetry.HistogramSample) bool {
	return s.H != nil && s.H.UsesCustomBuckets() || s.FH != nil && s.FH.UsesCustomBuckets()
}

// orphansOf returns the series of b of which the endpoint is sent no sample,
// because it leaves out their native histograms. Their exemplars are left out,
// too: a receiver refuses those of a series that it does not know.
func (c *encoder) orphansOf(b *telemetry.Batch, exemplars []telemetry.ExemplarSample) map[telemetry.Handle]omission {
	if len(exemplars) == 0 {
		return nil
	}
	var orphans map[telemetry.Handle]omission
	for _, s := range b.Histograms {
		if why := c.omits(s); why != "" {
			if orphans == nil {
				orphans = map[telemetry.Handle]omission{}
			}
			orphans[s.Handle] = why
		}
	}
	if orphans == nil {
		return nil
	}
	for _, s := range b.Histograms {
		if c.omits(s) == "" {
			delete(orphans, s.Handle)
		}
	}
	for _, s := range b.Samples {
		delete(orphans, s.Handle)
	}
	return orphans
}

// addExemplarsLocked encodes the exemplars of list that do not go with a sample,
// but for those of orphans. In 2.0 those are the ones whose series has none, and
// there is no room for them.
func (c *encoder) addExemplarsLocked(list []telemetry.ExemplarSample, with annotations, orphans map[telemetry.Handle]omission) {
	for _, s := range list {
		l, ok := c.line(s.Handle)
		switch {
		case !ok || with != nil && with[s.Handle] == nil:
		case orphans[s.Handle] != "":
			c.countDroppedExemplar(string(orphans[s.Handle]))
		case c.kind == wire.KindWrite2:
			c.countDroppedExemplar("without_sample")
		default:
			c.room().AddExemplar(l, s.Exemplar)
		}
	}
}

func (c *encoder) countDroppedExemplar(reason string) {
	if !c.uncounted {
		c.e.metrics.droppedExemplars.WithLabelValues(reason).Inc()
	}
}

// room returns a block that takes one more item.
func (c *encoder) room() *wire.Block {
	if c.block == nil || c.block.Items() >= c.set.Queue.MaxSamples {
		c.settle()
		c.block = c.blocks.findRoom(c.kind, c.lane, c.set.Queue.MaxSamples)
		c.before = c.block.Size()
	}
	return c.block
}

// settle accounts for what was written into the block.
func (c *encoder) settle() {
	if c.block != nil {
		c.blocks.pending += c.block.Size() - c.before
		c.before = c.block.Size()
	}
}

// line returns the series of h at this endpoint, or false if it has none.
func (c *encoder) line(h telemetry.Handle) (wire.Line, bool) {
	g, variant, known := c.st.current, c.variant, c.known
	n, ours := g.id.Index(h)
	if !ours {
		if g, n = c.st.generation(h); g == nil {
			return wire.Line{}, false
		}
		variant, known = g.of[c.e]
	}
	if !known {
		return wire.Line{}, false
	}
	return g.table.LineLocked(n, variant)
}
