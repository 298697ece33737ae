package scrapecache

import (
	"cmp"
	"encoding/binary"

	"github.com/prometheus/prometheus/model/textparse"
	dto "github.com/prometheus/prometheus/prompb/io/prometheus/client"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/base/protofield"
)

// Prometheus' parser keeps its position in the exemplars from one native histogram of a family to the
// next, and so skips those of all but the first. Each histogram therefore gets a parser of its own. That
// can go when TestPrometheusSkipsExemplarsOfLaterHistograms fails.

// The fields of a MetricFamily.
const (
	nameField   = 1
	typeField   = 3
	metricField = 4
	unitField   = 5

	metricTag = metricField<<3 | protofield.Bytes
)

// parseProtobuf reads all entries of a protobuf page.
func (pp *pageParser) parseProtobuf(body []byte) error {
	size, err := measureProtobuf(body, pp.meter)
	if err != nil {
		return err
	}
	if err := pp.meter.reserve(size); err != nil {
		return err
	}

	unread := 0 // the other families are read together
	for end := 0; end < len(body) && pp.visit.Target.Native; {
		family, size := protowire.ConsumeBytes(body[end:])
		if size < 0 {
			break // the parser reports it
		}

		start := end
		end += size
		if !isHistogramFamily(family) {
			continue
		}

		if err := pp.readEntries(pp.newProtobufParser(body[unread:start]), nil); err != nil {
			return err
		}
		if err := pp.readHistograms(family); err != nil {
			return err
		}
		unread = end
	}
	return pp.readEntries(pp.newProtobufParser(body[unread:]), nil)
}

// isHistogramFamily reports whether family has histograms.
func isHistogramFamily(family []byte) bool {
	kind := dto.MetricType(protofield.Uint(protofield.Find(family, typeField<<3|protofield.Varint)))
	return kind == dto.MetricType_HISTOGRAM || kind == dto.MetricType_GAUGE_HISTOGRAM
}

// readHistograms reads each metric of a family as a page with only that metric. The first page has all
// other fields of the family, and the later ones only those that their series need.
func (pp *pageParser) readHistograms(family []byte) error {
	var header []byte
	for rest := family; len(rest) > 0; {
		tag, _, after := protofield.Next(rest)
		if tag != metricTag {
			header = append(header, rest[:len(rest)-len(after)]...)
		}
		rest = after
	}

	short := protofield.Append(nil, nameField, protofield.Find(header, nameField<<3|protofield.Bytes))
	short = protowire.AppendTag(short, typeField, protowire.VarintType)
	short = append(short, protofield.Find(header, typeField<<3|protofield.Varint)...)
	if pp.visit.Rules.TypeAndUnitLabels {
		short = protofield.Append(short, unitField, protofield.Find(header, unitField<<3|protofield.Bytes))
	}

	var page []byte
	for tag, metric := range protofield.All(family) {
		if tag != metricTag {
			continue
		}

		isFirst := page == nil
		size := len(header) + protowire.SizeTag(metricField) + protowire.SizeBytes(len(metric))
		page = binary.AppendUvarint(page[:0], uint64(size))
		page = protofield.Append(append(page, header...), metricField, metric)
		header = short

		p := pp.newProtobufParser(page)
		if !isFirst {
			p = withoutMetadata{p}
		}
		if err := cmp.Or(pp.readEntries(p, nil), pp.meter.countWork(size)); err != nil {
			return err
		}
	}
	return nil
}

func (pp *pageParser) newProtobufParser(page []byte) textparse.Parser {
	o := pp.visit.parserOptions()
	p := textparse.NewProtobufParser(page, o.IgnoreNativeHistograms, o.KeepClassicOnClassicAndNativeHistograms,
		o.ConvertClassicHistogramsToNHCB, o.EnableTypeAndUnitLabels, nil)
	return meteredParser{p, pp}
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
