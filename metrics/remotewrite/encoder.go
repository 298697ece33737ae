package remotewrite

import (
	"slices"

	"github.com/prometheus/prometheus/model/exemplar"

	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// An encoder writes one batch into the blocks of one lane of one endpoint. The caller must hold the
// read locks of st, and the endpoint's lock if the encoder fills the endpoint's blocks.
type encoder struct {
	e         *endpoint
	st        *state
	cfg       *Endpoint
	blocks    *blockSet
	lane      int
	kind      uint8       // of the blocks
	variant   int         // of the endpoint in the current generation
	known     bool        // the endpoint is in the current generation
	block     *wire.Block // being filled; nil: none yet
	startSize int         // bytes of block already counted as pending

	uncounted bool // omitted items are not counted, because the batch is a copy
	isSmall   bool // the batch is not worth the large buffer that runs of samples need
}

// newEncoder returns an encoder for one batch.
func newEncoder(e *endpoint, st *state, cfg *Endpoint, lane int) encoder {
	c := encoder{e: e, st: st, cfg: cfg, blocks: &e.blocks, lane: lane, kind: e.recordKind()}
	c.variant, c.known = st.current.endpointVariant[e]
	return c
}

// addLocked encodes the items of b that are sent to the endpoint.
func (e *encoder) addLocked(b *telemetry.Batch) {
	starts := b.Starts
	if e.kind != wire.KindWrite2 {
		starts = nil // 1.0 has no start timestamps
	}
	exemplars := e.selectExemplars(b)
	attached := groupExemplars(exemplars, e.kind)

	for i := 0; i < len(b.Samples); {
		// A run ends before the next sample that has a start timestamp or exemplars.
		until := len(b.Samples)
		if len(starts) > 0 {
			until = min(until, max(i, starts[0].Index))
		}
		if n := attached.findFirstSample(b.Samples[i:until]); n >= 0 {
			until = i + n
		}

		if i < until {
			n := e.addRunLocked(b.Samples[i:until])
			if n > 0 {
				i += n
				continue
			}
		}

		start := int64(0)
		if len(starts) > 0 && starts[0].Index <= i {
			start = starts[0].T
			starts = starts[1:]
		}
		e.addSampleLocked(b.Samples[i], start, attached.pop(b.Samples[i].Handle))
		i++
	}

	e.addHistogramsLocked(b.Histograms, attached)
	e.addExemplarsLocked(exemplars, attached, e.findOmittedSeries(b, exemplars))
	e.addPendingBytes()
}

// selectExemplars returns the exemplars of b. If the endpoint has exemplars disabled, it counts
// them as dropped and returns nil.
func (e *encoder) selectExemplars(b *telemetry.Batch) []telemetry.ExemplarSample {
	if e.cfg.Exemplars {
		return b.Exemplars
	}
	if !e.uncounted {
		e.e.metrics.skippedExemplars.Add(float64(len(b.Exemplars)))
	}
	return nil
}

// seriesExemplars maps a series to the exemplars to attach to its sample.
type seriesExemplars map[telemetry.Handle][]exemplar.Exemplar

// groupExemplars groups list by series for 2.0. It returns nil for 1.0, which sends each exemplar
// separately.
func groupExemplars(list []telemetry.ExemplarSample, kind uint8) seriesExemplars {
	if len(list) == 0 || kind != wire.KindWrite2 {
		return nil
	}
	bySeries := make(seriesExemplars, len(list))
	for _, s := range list {
		bySeries[s.Handle] = append(bySeries[s.Handle], s.Exemplar)
	}
	return bySeries
}

// findFirstSample returns the index of the first sample with exemplars, or -1.
func (e seriesExemplars) findFirstSample(list []telemetry.Sample) int {
	if len(e) == 0 {
		return -1
	}
	return slices.IndexFunc(list, func(s telemetry.Sample) bool { return e[s.Handle] != nil })
}

// pop removes and returns the exemplars of a series.
func (e seriesExemplars) pop(h telemetry.Handle) []exemplar.Exemplar {
	list := e[h]
	delete(e, h)
	return list
}

// addRunLocked encodes the leading samples of list that belong to the current generation and fit in
// one block. It returns the number of samples consumed, or 0 if the first one needs
// addSampleLocked.
func (e *encoder) addRunLocked(list []telemetry.Sample) (n int) {
	if _, ok := e.lookupSeries(list[0].Handle); !ok || !e.known || e.isSmall {
		return 0 // avoid opening a block that stays empty
	}

	g := e.st.current
	view := wire.View{Table: g.table, ID: g.id, Variant: e.variant}
	return e.getOpenBlock().AddSamplesLocked(view, list, e.cfg.Queue.MaxSamples)
}

// addSampleLocked encodes one sample, unless its series is dropped for the endpoint.
func (e *encoder) addSampleLocked(s telemetry.Sample, start int64, attached []exemplar.Exemplar) {
	if l, ok := e.lookupSeries(s.Handle); ok {
		e.getOpenBlock().AddSample(l, s, start, attached...)
	}
}

// addHistogramsLocked encodes native histograms, or counts them as dropped if the endpoint omits
// them.
func (e *encoder) addHistogramsLocked(list []telemetry.HistogramSample, attached seriesExemplars) {
	var off, custom int
	for _, s := range list {
		l, ok := e.lookupSeries(s.Handle)
		if !ok {
			continue
		}

		switch e.findOmitReason(s) {
		case "":
			e.getOpenBlock().AddHistogram(l, s, attached.pop(s.Handle)...)
		case histogramsOff:
			off++
		case customBucketsIn1:
			custom++
		}
	}

	e.countOmitted(histogramsOff, off)
	e.countOmitted(customBucketsIn1, custom)
}

// An omitReason is the reason label for native histograms that an endpoint omits. The empty string
// means not omitted.
type omitReason string

const (
	histogramsOff    omitReason = "send_native_histograms"    // the argument is false
	customBucketsIn1 omitReason = "nhcb_in_rw1_not_supported" // 1.0 does not support custom buckets
)

// omitWarnings holds the log message, with a remedy, for each reason.
var omitWarnings = map[omitReason]string{
	histogramsOff: "native histograms and their exemplars are not sent to this endpoint; " +
		"to send them, remove send_native_histograms = false from its block",
	customBucketsIn1: "native histograms with custom buckets and their exemplars are not sent to this endpoint, " +
		"because remote write 1.0 cannot carry them; " +
		"if the receiver understands 2.0, set protobuf_message = \"" + Message2 + "\" in its block",
}

// findOmitReason returns why the endpoint omits s, or "" if s is sent.
func (e *encoder) findOmitReason(s telemetry.HistogramSample) omitReason {
	switch {
	case !e.cfg.NativeHistograms:
		return histogramsOff
	case e.kind != wire.KindWrite2 && hasCustomBuckets(s):
		return customBucketsIn1
	}
	return ""
}

// countOmitted counts n native histograms as dropped and logs a warning the first time. This is the
// only message logged with the endpoint's lock held.
func (e *encoder) countOmitted(reason omitReason, n int) {
	if n == 0 || e.uncounted {
		return
	}

	counter := e.e.metrics.droppedHistograms.WithLabelValues(string(reason))
	if readCounter(counter) == 0 {
		e.e.Logger().Warn(omitWarnings[reason])
	}
	counter.Add(float64(n))
}

func hasCustomBuckets(s telemetry.HistogramSample) bool {
	if s.H != nil && s.H.UsesCustomBuckets() {
		return true
	}
	return s.FH != nil && s.FH.UsesCustomBuckets()
}

// findOmittedSeries returns the series of b for which no sample is sent because the endpoint omits
// their native histograms. Their exemplars must be omitted too, since receivers reject exemplars of
// unknown series.
func (e *encoder) findOmittedSeries(b *telemetry.Batch, exemplars []telemetry.ExemplarSample) map[telemetry.Handle]omitReason {
	if len(exemplars) == 0 {
		return nil
	}

	var omitted map[telemetry.Handle]omitReason
	for _, s := range b.Histograms {
		if reason := e.findOmitReason(s); reason != "" {
			if omitted == nil {
				omitted = map[telemetry.Handle]omitReason{}
			}
			omitted[s.Handle] = reason
		}
	}
	if omitted == nil {
		return nil
	}

	// A series may also have items that are sent.
	for _, s := range b.Histograms {
		if e.findOmitReason(s) == "" {
			delete(omitted, s.Handle)
		}
	}
	for _, s := range b.Samples {
		delete(omitted, s.Handle)
	}
	return omitted
}

// addExemplarsLocked encodes the exemplars of list that were not attached to a sample, except for
// omitted series. 2.0 cannot carry an exemplar without a sample, so there they are dropped.
func (e *encoder) addExemplarsLocked(
	list []telemetry.ExemplarSample, attached seriesExemplars, omitted map[telemetry.Handle]omitReason,
) {
	for _, s := range list {
		l, ok := e.lookupSeries(s.Handle)
		wasAttached := attached != nil && attached[s.Handle] == nil
		switch {
		case !ok || wasAttached:
		case omitted[s.Handle] != "":
			e.countDroppedExemplar(string(omitted[s.Handle]))
		case e.kind == wire.KindWrite2:
			e.countDroppedExemplar("without_sample")
		default:
			e.getOpenBlock().AddExemplar(l, s.Exemplar)
		}
	}
}

func (e *encoder) countDroppedExemplar(reason string) {
	if !e.uncounted {
		e.e.metrics.droppedExemplars.WithLabelValues(reason).Inc()
	}
}

// getOpenBlock returns a block with space for at least one more item.
func (e *encoder) getOpenBlock() *wire.Block {
	if e.block == nil || e.block.IsFull(e.cfg.Queue.MaxSamples) {
		e.addPendingBytes()
		e.block = e.blocks.getOpenBlock(e.kind, e.lane, e.cfg.Queue.MaxSamples)
		e.startSize = e.block.Size()
	}
	return e.block
}

// addPendingBytes adds the growth of the current block to the pending bytes.
func (e *encoder) addPendingBytes() {
	if e.block != nil {
		e.blocks.pending += e.block.Size() - e.startSize
		e.startSize = e.block.Size()
	}
}

// lookupSeries returns the series of h for this endpoint, or false if it is unknown or dropped.
func (e *encoder) lookupSeries(h telemetry.Handle) (wire.Line, bool) {
	g := e.st.current
	variant := e.variant
	known := e.known

	n, ours := g.id.Index(h)
	if !ours {
		g, n = e.st.findGeneration(h)
		if g == nil {
			return wire.Line{}, false
		}
		variant, known = g.endpointVariant[e.e]
	}

	if !known {
		return wire.Line{}, false
	}
	return g.table.LineLocked(n, variant)
}
