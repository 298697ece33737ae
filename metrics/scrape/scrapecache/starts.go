package scrapecache

import (
	"bytes"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/textparse"
)

const createdSuffix = "_created"

// A startParser finds the start timestamps of OpenMetrics in linear time. As in Prometheus, a sample has
// one if the next _created line of its family belongs to its metric. Prometheus' parser searches for that
// line from each sample; here a second parser reads ahead once.
type startParser struct {
	textparse.Parser                  // skips the _created lines
	ahead            textparse.Parser // for the same page, and returns them
	meter            *costMeter

	familyBytes int // length of the name of the current family
	metric      model.MetricType

	// Positions are the capacities of series texts, which fall towards the end of the page.
	reached  int       // position of the last series that ahead has read; 0: none
	isDone   bool      // ahead has ended
	err      error     // of the meter, which the next call of Next returns
	next     startLine // that ahead has stopped at; zero: it has stopped at the end of a family
	previous startLine // that the last sample has matched
	buf      []byte
}

// A startLine is a parsed _created line.
type startLine struct {
	metricID
	start int64 // Unix ms
}

// A metricID is the same for all lines of a counter, histogram or summary.
type metricID struct {
	family string
	hash   uint64 // of the labels
}

func (p *startParser) Next() (textparse.Entry, error) {
	if p.err != nil {
		return textparse.EntryInvalid, p.err
	}

	kind, err := p.Parser.Next()
	if err == nil && kind == textparse.EntryType {
		name, metric := p.Type()
		p.familyBytes = len(name)
		p.metric = metric
		p.previous = startLine{}
	}
	return kind, err
}

func (p *startParser) StartTimestamp() int64 {
	switch p.metric {
	case model.MetricTypeCounter, model.MetricTypeHistogram, model.MetricTypeSummary:
	default:
		return 0
	}

	text, _, _ := p.Series()
	if p.reached == 0 || p.reached > cap(text) {
		p.readAhead(cap(text))
	}
	if p.next.start == 0 && p.previous.start == 0 {
		return 0
	}

	id := p.identifyMetric(p.Parser)
	id.family = id.family[:min(len(id.family), p.familyBytes)]
	switch id {
	case p.previous.metricID:
	case p.next.metricID:
		p.previous = p.next
	default:
		p.previous = startLine{}
	}
	return p.previous.start
}

// readAhead advances to the first _created line or metadata after a position.
func (p *startParser) readAhead(position int) {
	p.next = startLine{}
	for !p.isDone {
		kind, err := p.ahead.Next()
		hasPassed := p.reached != 0 && p.reached <= position
		text, _, value := p.ahead.Series()

		p.err = p.meter.countWork(len(text))
		p.isDone = err != nil || p.err != nil // the other parser reports err
		if p.isDone || (hasPassed && kind != textparse.EntrySeries) {
			return
		}
		if kind != textparse.EntrySeries {
			continue
		}

		p.reached = cap(text)
		if !hasPassed || !bytes.Contains(text, []byte(createdSuffix)) {
			continue
		}
		id := p.identifyMetric(p.ahead)
		if family, ok := strings.CutSuffix(id.family, createdSuffix); ok {
			p.next = startLine{metricID{family, id.hash}, int64(value * 1000)}
			return
		}
	}
}

// identifyMetric returns the metricID of a parser's current series, with its whole name as the family.
func (p *startParser) identifyMetric(of textparse.Parser) metricID {
	var lset labels.Labels
	of.Labels(&lset)

	id := metricID{family: lset.Get(model.MetricNameLabel)}
	switch p.metric {
	case model.MetricTypeHistogram:
		id.hash, p.buf = lset.HashWithoutLabels(p.buf, model.BucketLabel)
	case model.MetricTypeSummary:
		id.hash, p.buf = lset.HashWithoutLabels(p.buf, model.QuantileLabel)
	default:
		id.hash, p.buf = lset.HashWithoutLabels(p.buf)
	}
	return id
}
