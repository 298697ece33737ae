package walk

import (
	"github.com/divvy-collector/divvy/internal/metrics/protopage"
	"github.com/divvy-collector/divvy/telemetry"
)

// readProtobuf reads a protobuf page. A target with an unusual page stays with Prometheus' parser,
// because the two parsers identify series differently and each switch resolves all series again.
func (w *Walk) readProtobuf(body []byte, contentType string) error {
	if w.protobuf == nil {
		w.protobuf = new(protopage.Parser)
	}
	defer w.correctSeriesAdded()

	w.protobuf.Reset(body, protopage.Options{Native: w.visit.Target.Native, Classic: w.visit.Target.Classic})
	err := w.readEntries(w.protobuf, body)
	if !w.protobuf.IsUnusual() {
		return err
	}

	w.startPass()
	err = w.readWithParser(body, contentType)
	w.visit.Memory.isUnusual = err == nil
	return err
}

// correctSeriesAdded excludes known series that only have a new key, because the parser or the
// order of their labels has changed.
func (w *Walk) correctSeriesAdded() {
	if w.SeriesAdded > 0 && len(w.matcher.old) > 0 {
		w.SeriesAdded = min(w.SeriesAdded, w.matcher.countNewHandles())
	}
}

// readKnownNumbers reads samples as long as each belongs to the expected series, as readKnownLines
// does for text.
func (w *Walk) readKnownNumbers(p *protopage.Parser) {
	if !w.canUseFastPath() || w.visit.Rules.StartTimestamps {
		return
	}

	p.ReadNumbers(func(key []byte, value float64) bool {
		if w.matcher.pos >= len(w.matcher.old) || w.matcher.pos == w.auditor.due {
			return false
		}

		e := &w.matcher.old[w.matcher.pos]
		switch {
		case !e.hasText(w.matcher.hashText(key), len(key)) || !e.isIntact():
			return false
		case e.flags == tracked:
			w.batch.Samples = append(w.batch.Samples, telemetry.Sample{Handle: e.handle, T: w.now, V: value})
			w.Added++
			w.Appended++
		case e.flags != 0 || e.handle != telemetry.Dropped:
			return false
		}

		w.matcher.pos++
		w.Total++
		return true
	})
}
