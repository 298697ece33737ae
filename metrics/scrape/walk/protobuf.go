package walk

import (
	"github.com/divvy-collector/divvy/internal/protopage"
	"github.com/divvy-collector/divvy/telemetry"
)

// readProtobuf reads a protobuf page. A target with an unusual page stays with Prometheus' parser,
// because the two parsers identify series differently and each switch resolves all series again.
func (w *Walk) readProtobuf(body []byte, contentType string) error {
	if w.protobuf == nil {
		w.protobuf = new(protopage.Parser)
	}
	defer w.correctSeriesAdded()
	w.protobuf.Reset(body, protopage.Options{Native: w.target.Native, Classic: w.target.Classic})
	if err := w.readEntries(w.protobuf, body); !w.protobuf.IsUnusual() {
		return err
	}
	w.startPass()
	err := w.readWithParser(body, contentType)
	w.memory.isUnusual = err == nil
	return err
}

// correctSeriesAdded leaves out known series that only have a new key, because the parser or the
// order of their labels has changed.
func (w *Walk) correctSeriesAdded() {
	if w.SeriesAdded == 0 || len(w.old) == 0 {
		return
	}
	added := make(map[telemetry.Handle]bool, len(w.resolved))
	for _, h := range w.resolved {
		added[h] = true
	}
	for _, e := range w.old {
		delete(added, e.handle)
	}
	w.SeriesAdded = min(w.SeriesAdded, len(added))
}

// readKnownNumbers reads samples as long as each belongs to the expected series, as readKnownLines
// does for text.
func (w *Walk) readKnownNumbers(p *protopage.Parser) {
	if w.rebuilding || w.family.changed != "" || w.revision != nil || w.rules.StartTimestamps {
		return
	}
	p.ReadNumbers(func(key []byte, value float64) bool {
		if w.pos >= len(w.old) || w.pos == w.due {
			return false
		}
		switch e := &w.old[w.pos]; {
		case !e.hasText(w.hashText(key), len(key)) || !e.isIntact():
			return false
		case e.flags == tracked:
			w.batch.Samples = append(w.batch.Samples, telemetry.Sample{Handle: e.handle, T: w.now, V: value})
			w.Added++
			w.Appended++
		case e.flags != 0 || e.handle != telemetry.Dropped:
			return false
		}
		w.pos++
		w.Total++
		return true
	})
}
