// Package protopage parses Prometheus' protobuf exposition format as client libraries write it.
// Unlike Prometheus' parser it builds and checks labels only on request, and reuses its memory.
// In place of the text of a series it returns a key: equal keys mean equal labels.
//
// Invariant: unless IsUnusual reports true after all labels were requested, the results equal
// those of Prometheus' parser, except that the latter skips exemplars of the second and later
// native histograms of a family, and misreads a family that mixes native and classic histograms.
// Float histograms and unknown fields are unusual.
package protopage

import (
	"encoding/binary"
	"errors"
	"io"
	"unicode/utf8"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"
	dto "github.com/prometheus/prometheus/prompb/io/prometheus/client"

	"github.com/divvy-collector/divvy/internal/base/protofield"
)

var errUnusual = errors.New("the page is invalid or unusual")

// Options select the representations of histograms.
type Options struct {
	Native  bool
	Classic bool // also for native histograms
}

// A Parser implements textparse.Parser. It can be reused for many pages, which it does not copy.
type Parser struct {
	options Options
	page    []byte // the families after the current one
	unusual bool
	mixed   bool // a family has histograms of different layouts
	family  family
	metric  metric
	next    int     // index in metric.samples
	sample  *sample // the current one
	key     []byte  // of its series; it begins with the name of the family
	builder labels.ScratchBuilder

	histograms []*histogram.Histogram // reused after Reset
	used       int
}

var _ textparse.Parser = (*Parser)(nil)

type family struct {
	name, help, unit []byte
	kind             dto.MetricType
	metadata         []textparse.Entry // not yet returned
	rest             []byte            // fields from the next metric on
	layout           layout            // of its histograms
}

var (
	withUnit    = []textparse.Entry{textparse.EntryHelp, textparse.EntryUnit, textparse.EntryType}
	withoutUnit = []textparse.Entry{textparse.EntryHelp, textparse.EntryType}
	metricTypes = [...]model.MetricType{
		dto.MetricType_COUNTER:         model.MetricTypeCounter,
		dto.MetricType_GAUGE:           model.MetricTypeGauge,
		dto.MetricType_SUMMARY:         model.MetricTypeSummary,
		dto.MetricType_UNTYPED:         model.MetricTypeUnknown,
		dto.MetricType_HISTOGRAM:       model.MetricTypeHistogram,
		dto.MetricType_GAUGE_HISTOGRAM: model.MetricTypeGaugeHistogram,
	}
)

// Reset begins a page. The histograms of the previous one become invalid.
func (p *Parser) Reset(page []byte, o Options) {
	p.options = o
	p.page = page
	p.unusual = false
	p.mixed = false

	p.family = family{}
	p.metric.samples = p.metric.samples[:0]
	p.next = 0
	p.used = 0
}

// IsUnusual reports whether the results are void, and the page needs Prometheus' parser.
func (p *Parser) IsUnusual() bool { return p.unusual }

// Next advances to the next entry.
func (p *Parser) Next() (textparse.Entry, error) {
	f := &p.family
	for !p.unusual {
		switch {
		case p.next < len(p.metric.samples):
			p.sample = &p.metric.samples[p.next]
			p.next++
			p.key = appendKey(p.key[:len(f.name)], p.sample, p.metric.labels)
			if p.sample.native != nil {
				return textparse.EntryHistogram, nil
			}
			return textparse.EntrySeries, nil
		case len(f.metadata) > 0:
			entry := f.metadata[0]
			f.metadata = f.metadata[1:]
			return entry, nil
		case len(f.rest) > 0:
			tag, content, rest := protofield.Next(f.rest)
			f.rest = rest
			if tag == metricTag {
				p.unusual = !p.readMetric(content)
			}
		case len(p.page) > 0:
			p.unusual = !p.readFamily()
		default:
			return textparse.EntryInvalid, io.EOF
		}
	}
	return textparse.EntryInvalid, errUnusual
}

const metricTag = 4<<3 | protofield.Bytes

// readFamily reads the next family without its metrics.
func (p *Parser) readFamily() bool {
	size, n := binary.Uvarint(p.page)
	if n <= 0 || n > binary.MaxVarintLen32 || size > uint64(len(p.page)-n) {
		return false
	}
	fields := p.page[n:][:size]
	p.page = p.page[n:][size:]

	f := &p.family
	*f = family{}
	for len(fields) > 0 {
		tag, content, rest := protofield.Next(fields)
		switch tag {
		case 1<<3 | protofield.Bytes:
			f.name = content
		case 2<<3 | protofield.Bytes:
			f.help = content
		case 3<<3 | protofield.Varint:
			f.kind = dto.MetricType(protofield.Uint(content))
		case metricTag:
			if f.rest == nil {
				f.rest = fields
				f.metadata = withoutUnit
			}
		case 5<<3 | protofield.Bytes:
			f.unit = content
		default:
			return false
		}
		fields = rest
	}

	p.key = append(p.key[:0], f.name...)
	if f.metadata != nil && len(f.unit) > 0 {
		f.metadata = withUnit
	}

	hasValidName := len(f.name) > 0 && utf8.Valid(f.name)
	hasKnownType := f.kind >= 0 && int(f.kind) < len(metricTypes)
	return hasValidName && hasKnownType && utf8.Valid(f.help)
}

// Series returns the key of the series, the timestamp and the value of a sample.
func (p *Parser) Series() ([]byte, *int64, float64) {
	if p.metric.timestamp == 0 {
		return p.key, nil, p.sample.value
	}
	return p.key, &p.metric.timestamp, p.sample.value
}

// Histogram is like Series for a native histogram.
func (p *Parser) Histogram() ([]byte, *int64, *histogram.Histogram, *histogram.FloatHistogram) {
	key, t, _ := p.Series()
	return key, t, p.sample.native, nil
}

// Labels builds the labels of a sample. Invalid ones are left empty, and make the page unusual.
func (p *Parser) Labels(l *labels.Labels) {
	*l = p.buildLabels()
	p.unusual = p.unusual || l.IsEmpty()
}

// Exemplar returns the next exemplar of a sample.
func (p *Parser) Exemplar(e *exemplar.Exemplar) bool {
	s := p.sample
	if len(s.exemplars) == 0 {
		return false
	}
	from := s.exemplars[0]
	s.exemplars = s.exemplars[1:]

	b := &p.builder
	b.Reset()
	for _, l := range from.Label {
		b.Add(l.Name, l.Value)
	}
	b.Sort()

	e.Labels = b.Labels()
	e.Value = from.Value
	if t := from.Timestamp; t != nil {
		e.Ts = convertTime(t.Seconds, t.Nanos)
		e.HasTs = true
	}
	return true
}

// StartTimestamp returns the start time of a sample in Unix milliseconds, or 0.
func (p *Parser) StartTimestamp() int64 { return p.metric.start }

// Help returns the name and the help of the family.
func (p *Parser) Help() ([]byte, []byte) { return p.family.name, p.family.help }

// Type returns the name and the type of the family.
func (p *Parser) Type() ([]byte, model.MetricType) { return p.family.name, metricTypes[p.family.kind] }

// Unit returns the name and the unit of the family.
func (p *Parser) Unit() ([]byte, []byte) { return p.family.name, p.family.unit }

// Comment returns nil, because the format has no comments.
func (*Parser) Comment() []byte { return nil }
