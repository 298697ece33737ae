package aggregate

import (
	"errors"

	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/metrics/aggregate/sharding"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// maxAppendAttempts limits the retries of a batch whose epoch a reload has ended. One retry suffices unless
// another reload follows at once, so the limit only prevents an endless loop.
const maxAppendAttempts = 5

// An outputWriter appends the points of shards to the next sink. It is not safe for concurrent use.
type outputWriter struct {
	id     string // of the component
	next   telemetry.Sink
	shards [wire.Shards]outputCache

	batch    telemetry.Batch
	released []telemetry.Handle // after the batch
}

// An outputCache has the handles of a shard's live outputs.
type outputCache map[outputKey]outputSeries

type outputKey struct {
	group wire.GroupID
	run   string
}

type outputSeries struct {
	handle     telemetry.Handle
	epoch      telemetry.Epoch
	descriptor string
}

// appendOutput appends the points of one shard as one batch, and returns how many the next sink
// does not drop.
func (w *outputWriter) appendOutput(out sharding.Output) (appended int, err error) {
	if w.shards[out.Shard] == nil {
		w.shards[out.Shard] = outputCache{}
	}
	cache := w.shards[out.Shard]

	for range maxAppendAttempts {
		w.fillBatch(cache, out)
		err = w.next.Append(&w.batch)
		if !errors.Is(err, telemetry.ErrEpoch) {
			break
		}
	}

	for i := range out.Points {
		if p := &out.Points[i]; value.IsStaleNaN(p.V) {
			key := outputKey{p.Group, p.Run}
			w.released = append(w.released, cache[key].handle)
			delete(cache, key)
		}
	}
	w.releaseHandles()
	return len(w.batch.Samples) + len(w.batch.Histograms), err
}

// removeGauges returns the points of out without the gauges, whose handles it releases.
func (w *outputWriter) removeGauges(out sharding.Output) (rest []shard.Point) {
	cache := w.shards[out.Shard]
	for _, p := range out.Points {
		if p.Group.Kind() != wire.Gauge {
			rest = append(rest, p)
			continue
		}

		key := outputKey{p.Group, p.Run}
		w.released = append(w.released, cache[key].handle)
		delete(cache, key)
	}
	return rest
}

func (w *outputWriter) fillBatch(cache outputCache, out sharding.Output) {
	b := &w.batch
	b.Reset()
	b.Epoch = w.next.Epoch()
	b.Key = uint64(sharding.ShardKey(w.id, out.Shard))
	b.Scope = w.id

	for i := range out.Points {
		p := &out.Points[i]
		switch h := w.resolvePoint(cache, p); {
		case h == telemetry.Dropped:
		case p.H != nil:
			b.Histograms = append(b.Histograms, telemetry.HistogramSample{Handle: h, T: p.T, FH: p.H})
		default:
			b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: p.T, V: p.V})
		}
	}
}

func (w *outputWriter) resolvePoint(cache outputCache, p *shard.Point) telemetry.Handle {
	key := outputKey{p.Group, p.Run}
	old := cache[key]
	if old.epoch == w.batch.Epoch && old.descriptor == p.Descriptor {
		return old.handle
	}

	d := mustDecodeDescriptor(p.Descriptor)
	h := w.next.Resolve(d.OutputLabels(p.Group, p.Run), d.OutputMetadata())
	cache[key] = outputSeries{handle: h, epoch: w.batch.Epoch, descriptor: p.Descriptor}
	w.released = append(w.released, old.handle)
	return h
}

// releaseShard releases the outputs of a shard that this node no longer writes.
func (w *outputWriter) releaseShard(index int) {
	for _, s := range w.shards[index] {
		w.released = append(w.released, s.handle)
	}
	w.shards[index] = nil
	w.releaseHandles()
}

func (w *outputWriter) releaseHandles() {
	if len(w.released) > 0 {
		w.next.Release(w.released)
		w.released = w.released[:0]
	}
}
