package scrapecache

import (
	"errors"
	"io"

	"github.com/prometheus/prometheus/model/textparse"
)

// A pageParser runs Prometheus' parsers, which support all formats and options, within the bounds of a
// costMeter. Every page reaches them through it.
type pageParser struct {
	visit *Visit
	meter *costMeter
	read  func(textparse.Parser, textparse.Entry) error // called for each entry; an error ends the page

	pendingLines int // read since the last entry, as the buckets of a histogram that is being converted
}

// parse reads all entries of body.
func (pp *pageParser) parse(body []byte, contentType string) error {
	options := pp.visit.parserOptions()
	converts := options.ConvertClassicHistogramsToNHCB
	options.ConvertClassicHistogramsToNHCB = false // the conversion reads from a meteredParser

	// A parser may copy the body when it is made, so an empty one shows the format.
	format, err := textparse.New(nil, contentType, nil, options)
	if format == nil {
		return err
	}
	if _, ok := format.(*textparse.ProtobufParser); ok {
		return pp.parseProtobuf(body)
	}

	size, err := measureText(body, pp.meter)
	if err != nil {
		return err
	}
	_, isOpenMetrics := format.(*textparse.OpenMetricsParser)
	if !isOpenMetrics && len(body) == cap(body) {
		size = max(size, len(body)) // the parser appends a newline
	}
	if err := pp.meter.reserve(size); err != nil {
		return err
	}

	newParser := func() textparse.Parser {
		p, _ := textparse.New(body, contentType, nil, options)
		return p
	}
	var p textparse.Parser = meteredParser{newParser(), pp}
	if isOpenMetrics && options.OpenMetricsSkipSTSeries {
		options.OpenMetricsSkipSTSeries = false
		p = &startParser{Parser: p, ahead: newParser(), meter: pp.meter}
	}
	if converts {
		p = textparse.NewNHCBParser(p, nil, pp.visit.Target.Classic, pp.visit.Rules.StartTimestamps)
	}
	return pp.readEntries(p, body)
}

// readEntries reads all entries of p, a parser for body or a part of it.
func (pp *pageParser) readEntries(p textparse.Parser, body []byte) error {
	for {
		pp.pendingLines = 0
		kind, err := p.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return pp.visit.annotateParserError(body, nil, err)
		}

		if err := pp.read(p, kind); err != nil {
			return err
		}
	}
}

// A meteredParser fails at the deadline, and when a histogram has too many lines.
type meteredParser struct {
	textparse.Parser
	page *pageParser
}

func (p meteredParser) Next() (textparse.Entry, error) {
	kind, err := p.Parser.Next()
	if err != nil {
		return kind, err
	}

	p.page.pendingLines++
	if p.page.pendingLines > maxElements {
		return textparse.EntryInvalid, errManyElements
	}

	var text []byte
	if kind == textparse.EntrySeries {
		text, _, _ = p.Series()
	}
	return kind, p.page.meter.countWork(len(text))
}
