package scrapecache

import (
	"encoding/binary"

	"github.com/prometheus/prometheus/model/textparse"
	dto "github.com/prometheus/prometheus/prompb/io/prometheus/client"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/base/protofield"
)

// Prometheus' parser keeps its position in the exemplars from one native histogram of a family to the
// next, and so skips those of all but the first. Each histogram therefore gets a parser of its own. This
// file can go when TestPrometheusSkipsExemplarsOfLaterHistograms fails.

// The fields of a MetricFamily.
const (
	typeField   = 3
	metricField = 4
)

// readNativeProtobuf reads a protobuf page that may have native histograms.
func (w *Walk) readNativeProtobuf(body []byte) error {
	unread := 0 // the other families are read together
	for end := 0; end < len(body); {
		family, size := protowire.ConsumeBytes(body[end:])
		if size < 0 {
			break // the parser reports it
		}

		start := end
		end += size
		if !isHistogramFamily(family) {
			continue
		}

		if err := w.readEntries(w.newProtobufParser(body[unread:start]), body); err != nil {
			return err
		}
		if err := w.readHistograms(family, body); err != nil {
			return err
		}
		unread = end
	}
	return w.readEntries(w.newProtobufParser(body[unread:]), body)
}

// isHistogramFamily reports whether family has histograms, and no malformed field.
func isHistogramFamily(family []byte) (isHistogram bool) {
	for tag, content := range protofield.All(family) {
		switch tag {
		case 0:
			return false
		case typeField<<3 | protofield.Varint:
			kind := dto.MetricType(protofield.Uint(content))
			isHistogram = kind == dto.MetricType_HISTOGRAM || kind == dto.MetricType_GAUGE_HISTOGRAM
		}
	}
	return isHistogram
}

// readHistograms reads each metric of a family as a page with only that metric.
func (w *Walk) readHistograms(family, body []byte) error {
	var header []byte
	var metrics [][]byte
	for len(family) > 0 {
		tag, _, rest := protofield.Next(family)
		field := family[:len(family)-len(rest)]
		family = rest

		if tag>>3 == metricField {
			metrics = append(metrics, field)
		} else {
			header = append(header, field...)
		}
	}

	var page []byte
	for i, metric := range metrics {
		page = binary.AppendUvarint(page[:0], uint64(len(header)+len(metric)))
		page = append(page, header...)
		page = append(page, metric...)

		p := w.newProtobufParser(page)
		if i > 0 {
			p = withoutMetadata{p}
		}
		if err := w.readEntries(p, body); err != nil {
			return err
		}
	}
	return nil
}

func (w *Walk) newProtobufParser(page []byte) textparse.Parser {
	o := w.visit.parserOptions()
	return textparse.NewProtobufParser(page, o.IgnoreNativeHistograms, o.KeepClassicOnClassicAndNativeHistograms,
		o.ConvertClassicHistogramsToNHCB, o.EnableTypeAndUnitLabels, nil)
}

// withoutMetadata is a parser that skips the help, type and unit of its families.
type withoutMetadata struct{ textparse.Parser }

func (p withoutMetadata) Next() (textparse.Entry, error) {
	for {
		kind, err := p.Parser.Next()
		if err != nil || kind == textparse.EntrySeries || kind == textparse.EntryHistogram {
			return kind, err
		}
	}
}
