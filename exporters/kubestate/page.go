package kubestate

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"slices"
	"sync"

	"github.com/klauspost/compress/s2"
	"k8s.io/kube-state-metrics/v2/pkg/metric"
	generator "k8s.io/kube-state-metrics/v2/pkg/metric_generator"

	"github.com/divvy-collector/divvy/base/supervise"
)

// The series of an object are generated when it changes, and stored as one S2 block, because every
// line repeats the object's namespace, name and UID. The block has a section for each family:
//
//	length (4 bytes, little endian) | lines in the text format
const lengthBytes = 4

// writeBufferBytes is large because each write to an in-memory connection wakes its reader.
const writeBufferBytes = 64 << 10

// textBuffers holds *bytes.Buffer for uncompressed blocks.
var textBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// encodeSeries returns the block of an object.
func (r *resource) encodeSeries(object any, supervisor *supervise.Supervisor) []byte {
	text := textBuffers.Get().(*bytes.Buffer)
	defer textBuffers.Put(text)
	text.Reset()

	for i := range r.families {
		text.Write(make([]byte, lengthBytes))
		start := text.Len()

		// A generator that panics on one unusual object must not end the watch of all others.
		err := supervisor.Call(func() error {
			writeFamily(text, &r.families[i], object)
			return nil
		})
		if err != nil {
			text.Truncate(start)
		}

		binary.LittleEndian.PutUint32(text.Bytes()[start-lengthBytes:], uint32(text.Len()-start))
	}

	text.Grow(s2.MaxEncodedLen(text.Len()))
	//lint:ignore SA1019 The successor of S2 is another module.
	return bytes.Clone(s2.Encode(text.AvailableBuffer(), text.Bytes()))
}

// writeFamily writes the lines of one family for an object. A valid object can repeat labels, as an Ingress
// does with one host in two rules. The first series counts, as in Prometheus.
func writeFamily(to *bytes.Buffer, family *generator.FamilyGenerator, object any) {
	generated := family.Generate(object)
	for i, m := range generated.Metrics {
		isSame := func(earlier *metric.Metric) bool {
			return slices.Equal(earlier.LabelValues, m.LabelValues) && slices.Equal(earlier.LabelKeys, m.LabelKeys)
		}
		if slices.ContainsFunc(generated.Metrics[:i], isSame) {
			continue
		}

		series := *m
		series.LabelKeys, series.LabelValues = generated.MetricLabels(m)
		appendLabel(&series, ShardLabel, "")

		to.WriteString(family.Name)
		series.Write(to)
	}
}

// A Page is a snapshot of the series of a shard.
type Page struct {
	headers []string
	entries []*entry
}

// WriteText writes p in the Prometheus text format.
func (p Page) WriteText(w io.Writer) error {
	if len(p.entries) == 0 {
		return nil
	}

	text := textBuffers.Get().(*bytes.Buffer)
	defer textBuffers.Put(text)
	unwritten := decodeBlocks(p.entries, text)

	// The format requires the lines of a family to be adjacent. Flush returns the first error.
	out := bufio.NewWriterSize(w, writeBufferBytes)
	for _, header := range p.headers {
		_, _ = out.WriteString(header)
		for i, sections := range unwritten {
			end := lengthBytes + binary.LittleEndian.Uint32(sections)
			_, _ = out.Write(sections[lengthBytes:end])
			unwritten[i] = sections[end:]
		}
	}
	return out.Flush()
}

// decodeBlocks returns the uncompressed block of each entry, in the memory of scratch.
func decodeBlocks(entries []*entry, scratch *bytes.Buffer) [][]byte {
	totalBytes := countTextBytes(entries)
	scratch.Reset()
	scratch.Grow(totalBytes)
	free := scratch.AvailableBuffer()[:totalBytes]

	blocks := make([][]byte, len(entries))
	for i, e := range entries {
		block, err := s2.Decode(free, e.block)
		if err != nil {
			panic("BUG: decode the series of an object: " + err.Error())
		}

		blocks[i] = block
		free = free[len(block):]
	}
	return blocks
}
