package exposition

import (
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// Labels returns the labels of a Series line, including the metric name. metric is the type from
// the preceding Type line: the le and quantile labels of histograms and summaries are normalised
// ("1" becomes "1.0"). b is scratch space.
func (l *Line) Labels(metric model.MetricType, b *labels.ScratchBuilder) labels.Labels {
	text := string(l.Text) // one copy that all the strings share

	b.Reset()
	b.Add(model.MetricNameLabel, unescape(text[l.name.from:l.name.to]))
	for _, p := range l.pairs {
		name := unescape(text[p.name.from:p.name.to])
		value := unescape(text[p.value.from:p.value.to])
		b.Add(name, normaliseBound(metric, name, value))
	}

	b.Sort()
	return b.Labels()
}

// Label returns the value that Labels would give the label called name, and whether the line has
// that label. The value may be empty.
func (l *Line) Label(metric model.MetricType, name string) (val string, ok bool) {
	if name == model.MetricNameLabel {
		return unescape(string(l.Text[l.name.from:l.name.to])), true
	}

	for _, p := range l.pairs {
		key := l.Text[p.name.from:p.name.to]
		if string(key) == name || unescape(string(key)) == name {
			return normaliseBound(metric, name, unescape(string(l.Text[p.value.from:p.value.to]))), true
		}
	}
	return "", false
}

var escapes = strings.NewReplacer(`\"`, `"`, `\\`, `\`, `\n`, "\n")

// unescape replaces the three escapes of the text format; others stay.
func unescape(s string) string {
	if strings.IndexByte(s, '\\') < 0 {
		return s
	}
	return escapes.Replace(s)
}

// normaliseBound returns the canonical form of a bucket bound or a quantile, and any other label
// value unchanged.
func normaliseBound(metric model.MetricType, name, val string) string {
	isBucket := metric == model.MetricTypeHistogram && name == model.BucketLabel
	isQuantile := metric == model.MetricTypeSummary && name == model.QuantileLabel
	if !isBucket && !isQuantile {
		return val
	}

	f, err := strconv.ParseFloat(val, 64)
	if err != nil {
		return val
	}
	return labels.FormatOpenMetricsFloat(f)
}

// suffixes lists, by type, the suffixes that series add to their family's name.
var suffixes = map[model.MetricType][]string{
	model.MetricTypeCounter:        {"_total"},
	model.MetricTypeHistogram:      {"_bucket", "_sum", "_count"},
	model.MetricTypeGaugeHistogram: {"_bucket", "_gsum", "_gcount"},
	model.MetricTypeSummary:        {"_sum", "_count"},
	model.MetricTypeInfo:           {"_info"},
}

// InFamily reports whether the series called name belongs to the family with this name and type.
// The text format does not guarantee it: any series may follow a TYPE line.
func InFamily(name, family string, metric model.MetricType) bool {
	if metric == model.MetricTypeCounter || metric == model.MetricTypeInfo {
		// The text format has the suffix in the family's name too.
		family = strings.TrimSuffix(family, suffixes[metric][0])
	}

	rest, ok := strings.CutPrefix(name, family)
	if !ok {
		return false
	}
	if rest == "" {
		return true
	}

	return slices.Contains(suffixes[metric], rest)
}
