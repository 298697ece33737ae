package scrapecache

import (
	"bytes"
	"cmp"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/textparse"

	"github.com/divvy-collector/divvy/metrics/exposition"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// A sink keeps the help and unit of each family, and queues them again and again. They only describe
// the samples, so an excess is cut and does not fail the scrape.
const (
	// maxTextBytes bounds one help or unit. It is four times what Mimir stores by default.
	maxTextBytes = 4 << 10

	// maxPageTextBytes bounds their sum for a page. It suffices for 40,000 families with long texts.
	maxPageTextBytes = 8 << 20
)

// A family holds the metadata of the current metric family. In the text format the raw lines are
// kept, and parsed only when a series is resolved.
type family struct {
	typeLine, helpLine []byte
	helpLast           bool // the help line is the later of the two

	// changed is the name of the family if its metadata was not cached, or "". Its series are
	// resolved again, so that the sink gets the new metadata.
	changed string

	// The results of parsing the lines, which may be long, for all series of the family.
	linesMetadata *telemetry.Metadata
	linesType     model.MetricType

	// parsed is set instead of the lines in the other formats.
	parsed *telemetry.Metadata

	// The last type from a parser, also if metadata is not forwarded.
	typeName   []byte
	parsedType model.MetricType

	pageTextBytes int // of the help and unit of this family and all earlier ones, once they are cut
}

// observeLine records a metadata line of the text format.
func (f *family) observeLine(kind entryFlags, line []byte) {
	switch {
	case kind&isType != 0:
		f.typeLine = line
		f.helpLast = false
	case kind&isHelp != 0:
		f.helpLine = line
		f.helpLast = true
		f.countText(line)
	default:
		return
	}

	f.linesMetadata = nil
	f.linesType = ""

	if f.changed == "" {
		return
	}
	var l exposition.Line
	if l.Parse(line) != nil || string(l.Family) != f.changed {
		f.changed = ""
	}
}

// metricType returns the type declared by the last TYPE line.
func (f *family) metricType() model.MetricType {
	var l exposition.Line
	if f.linesType == "" && f.typeLine != nil && l.Parse(f.typeLine) == nil {
		f.linesType = l.Metric
	}
	return f.linesType
}

// findMetadata returns the metadata of the series called name, or nil.
func (f *family) findMetadata(name string) *telemetry.Metadata {
	if f.parsed == nil && f.linesMetadata == nil {
		f.linesMetadata = f.parseLines()
	}

	md := cmp.Or(f.parsed, f.linesMetadata)
	if md.Family == "" || !exposition.InFamily(name, md.Family, md.Type) {
		return nil
	}
	return md
}

// findTypeHint returns the aggregation.TypeHint of a series.
func (f *family) findTypeHint(lset telemetry.Labels) *telemetry.Metadata {
	familyName, metric := f.typeName, f.parsedType
	if f.parsed == nil {
		familyName, metric = f.parseTypeLine()
	}

	name := lset.Get(model.MetricNameLabel)
	hint := aggregation.TypeHint(name, metric)
	if hint == nil || !exposition.InFamily(name, string(familyName), metric) {
		return nil
	}
	return hint
}

// hintedTypes are the types that may have a hint. "gaugehistogram" precedes its suffix "histogram".
var hintedTypes = [...]model.MetricType{
	model.MetricTypeGauge, model.MetricTypeCounter, model.MetricTypeGaugeHistogram,
	model.MetricTypeHistogram, model.MetricTypeSummary,
}

// parseTypeLine returns the name and the type in the last TYPE line, if that is one of hintedTypes.
// Package exposition rejects a gauge histogram, which only OpenMetrics has.
func (f *family) parseTypeLine() (name []byte, metric model.MetricType) {
	line := bytes.TrimSpace(f.typeLine)
	for _, metric := range hintedTypes {
		if rest, ok := bytes.CutSuffix(line, []byte(metric)); ok {
			_, name, _ = bytes.Cut(rest, []byte("TYPE"))
			return bytes.Trim(name, " \t\""), metric
		}
	}
	return nil, ""
}

// parseLines parses the TYPE and HELP lines. The later one names the family; the other applies only
// if it has the same name.
func (f *family) parseLines() *telemetry.Metadata {
	var typ, help exposition.Line
	if f.typeLine != nil && typ.Parse(f.typeLine) != nil {
		return &telemetry.Metadata{}
	}
	if f.helpLine != nil && help.Parse(f.helpLine) != nil {
		return &telemetry.Metadata{}
	}

	md := &telemetry.Metadata{Family: string(typ.Family), Type: model.MetricTypeUnknown}
	if f.helpLast {
		md.Family = string(help.Family)
	}

	if string(typ.Family) == md.Family && typ.Metric != "" {
		md.Type = typ.Metric
	}
	if string(help.Family) == md.Family {
		md.Help = f.limitText(help.HelpText())
	}
	return md
}

// observeEntry records a metadata entry from a parser. The type, help and unit of a family arrive
// separately, and accumulate until another family starts.
func (f *family) observeEntry(kind textparse.Entry, name, text []byte, metric model.MetricType) {
	md := *f.parsed
	if string(name) != md.Family {
		md = telemetry.Metadata{Family: string(name), Type: model.MetricTypeUnknown}
		f.changed = ""
	}

	switch kind {
	case textparse.EntryType:
		md.Type = metric
	case textparse.EntryHelp:
		f.countText(text)
		md.Help = f.limitText(string(text))
	default:
		f.countText(text)
		md.Unit = f.limitText(string(text))
	}
	f.parsed = &md
}

// countText adds a help or unit to the sum of the page.
func (f *family) countText(text []byte) { f.pageTextBytes += min(len(text), maxTextBytes) }

// limitText returns the part of the current help or unit that is forwarded.
func (f *family) limitText(text string) string {
	switch {
	case f.pageTextBytes > maxPageTextBytes:
		return ""
	case len(text) > maxTextBytes:
		return strings.Clone(strings.ToValidUTF8(text[:maxTextBytes], "")) // a copy frees the rest
	}
	return text
}
