package echo

import (
	"bufio"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/exemplar"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// A printer writes one batch. Errors stay in the writer until it is flushed.
type printer struct {
	w          *bufio.Writer
	format     Format
	lastFamily string // family whose comments were written last
}

var (
	helpEscaper  = strings.NewReplacer(`\`, `\\`, "\n", `\n`)
	valueEscaper = strings.NewReplacer(`\`, `\\`, "\n", `\n`, `"`, `\"`)
)

// escapeComment and escapeQuoted escape text from a target for use in a comment and between quotes.
// Both replace terminal control characters.
func escapeComment(text string) string { return live.Visible(helpEscaper.Replace(text)) }
func escapeQuoted(text string) string  { return live.Visible(valueEscaper.Replace(text)) }

// writeMetadata writes the metadata of a series' family, unless it was the last one written.
func (p *printer) writeMetadata(entry *seriesEntry) {
	name := entry.md.Family
	if name == "" || name == p.lastFamily {
		return
	}
	p.lastFamily = name

	if entry.md.Help != "" {
		fmt.Fprintf(p.w, "# HELP %s %s\n", escapeComment(name), escapeComment(entry.md.Help))
	}
	if entry.md.Type != "" {
		fmt.Fprintf(p.w, "# TYPE %s %s\n", escapeComment(name), escapeComment(p.typeName(entry.md.Type)))
	}
	if entry.md.Unit != "" && p.format == OpenMetrics {
		fmt.Fprintf(p.w, "# UNIT %s %s\n", escapeComment(name), escapeComment(entry.md.Unit))
	}
}

// typeName returns the name of a metric type in the output format. The text format has fewer types.
func (p *printer) typeName(t model.MetricType) string {
	if p.format == OpenMetrics {
		return string(t)
	}
	switch t {
	case model.MetricTypeCounter, model.MetricTypeGauge, model.MetricTypeHistogram, model.MetricTypeSummary:
		return string(t)
	case model.MetricTypeInfo, model.MetricTypeStateset:
		return string(model.MetricTypeGauge)
	case model.MetricTypeGaugeHistogram:
		return string(model.MetricTypeHistogram)
	}
	return "untyped"
}

func (p *printer) writeSample(lset telemetry.Labels, v telemetry.Sample, e *exemplar.Exemplar) {
	if value.IsStaleNaN(v.V) {
		p.writeStale(lset, v.T)
		return
	}

	p.writeSeries(lset)
	fmt.Fprintf(p.w, " %s %s", formatValue(v.V), p.formatTime(v.T))

	if e != nil && p.format == OpenMetrics {
		p.w.WriteString(" # {")
		p.writeLabels(e.Labels, false)
		fmt.Fprintf(p.w, "} %s", formatValue(e.Value))
		if e.HasTs {
			p.w.WriteString(" " + p.formatTime(e.Ts))
		}
	}

	p.w.WriteByte('\n')
}

// writeStale writes a staleness marker as a comment.
func (p *printer) writeStale(lset telemetry.Labels, ms int64) {
	p.w.WriteString("# stale: ")
	p.writeSeries(lset)
	fmt.Fprintf(p.w, " %s\n", p.formatTime(ms))
}

// writeHistogram writes a native histogram as a comment, because neither format supports it.
func (p *printer) writeHistogram(lset telemetry.Labels, h telemetry.HistogramSample) {
	var text string
	var sum float64
	if h.FH != nil {
		text = h.FH.String()
		sum = h.FH.Sum
	} else {
		text = h.H.String()
		sum = h.H.Sum
	}

	if value.IsStaleNaN(sum) {
		p.writeStale(lset, h.T)
		return
	}

	p.w.WriteString("# native histogram: ")
	p.writeSeries(lset)
	fmt.Fprintf(p.w, " %s %s\n", text, p.formatTime(h.T))
}

// writeSeries writes the name and the labels of a series: name{a="b"}, or
// {"a name",a="b"} where the name needs quotes.
func (p *printer) writeSeries(lset telemetry.Labels) {
	name := nameOf(lset)
	plain := model.LegacyValidation.IsValidMetricName(name)
	if plain {
		p.w.WriteString(name)
		if lset.Len() == 1 {
			return
		}
	}

	p.w.WriteByte('{')
	if !plain {
		fmt.Fprintf(p.w, `"%s"`, escapeQuoted(name))
	}
	p.writeLabels(lset, !plain)
	p.w.WriteByte('}')
}

// writeLabels writes all labels except the metric name. If comma is set, a comma precedes the
// first.
func (p *printer) writeLabels(lset telemetry.Labels, comma bool) {
	lset.Range(func(l labels.Label) {
		if l.Name == model.MetricNameLabel {
			return
		}

		if comma {
			p.w.WriteByte(',')
		}
		comma = true

		name := l.Name
		if !model.LegacyValidation.IsValidLabelName(name) {
			name = `"` + escapeQuoted(name) + `"`
		}
		fmt.Fprintf(p.w, `%s="%s"`, name, escapeQuoted(l.Value))
	})
}

func (p *printer) endBatch() {
	if p.format == OpenMetrics {
		p.w.WriteString("# EOF\n")
	}
}

// formatTime formats Unix milliseconds in the unit of the output format.
func (p *printer) formatTime(ms int64) string {
	if p.format == OpenMetrics {
		return strconv.FormatFloat(float64(ms)/1000, 'f', -1, 64)
	}
	return strconv.FormatInt(ms, 10)
}

// formatValue formats a sample value. Both formats spell infinity and NaN this way.
func formatValue(v float64) string {
	switch {
	case math.IsInf(v, 1):
		return "+Inf"
	case math.IsInf(v, -1):
		return "-Inf"
	case math.IsNaN(v):
		return "NaN"
	}
	return strconv.FormatFloat(v, 'g', -1, 64)
}
