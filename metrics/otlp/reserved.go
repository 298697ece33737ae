package otlp

import (
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/otlptranslator"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/telemetry"
)

// This file keeps the attributes that would collide with a label of the exporter, such as job or le.
// They get the prefix exported_, as the labels of a scraped series do.

// reservedLabels maps the labels that an exporter sets to their values. A value is empty if it
// differs between the series of a point.
type reservedLabels map[string]string

// listTargetLabels returns the labels of all series of a resource.
func listTargetLabels(resource pcommon.Map) reservedLabels {
	t := identifyResource(resource)
	reserved := reservedLabels{model.JobLabel: t.job, model.InstanceLabel: t.instance}
	maps.DeleteFunc(reserved, isEmptyLabel)

	reserved[model.MetricNameLabel] = ""
	return reserved
}

// listReservedLabels returns the labels of the series of a metric.
func listReservedLabels(in scopedMetric, namer otlptranslator.LabelNamer, hasScope bool) reservedLabels {
	reserved := listTargetLabels(in.resource.Resource().Attributes())

	if hasScope {
		scope := in.scope.Scope()
		setLabels(reserved, namer, scopePrefix, scope.Attributes())
		reserved[scopePrefix+"name"] = scope.Name()
		reserved[scopePrefix+"version"] = scope.Version()
		reserved[scopePrefix+"schema_url"] = in.scope.SchemaUrl()
	}

	switch in.metric.Type() {
	case pmetric.MetricTypeHistogram, pmetric.MetricTypeExponentialHistogram:
		reserved[model.BucketLabel] = ""
	case pmetric.MetricTypeSummary:
		reserved[model.QuantileLabel] = ""
	}
	return reserved
}

// cacheLabelNames returns a function that gives the label for the name of an attribute, or "" if the name is
// invalid. Most points of a request have the same names.
func cacheLabelNames(namer otlptranslator.LabelNamer) func(name string) string {
	labels := map[string]string{}
	return func(name string) string {
		label, isCached := labels[name]
		if !isCached {
			label, _ = namer.Build(name)
			labels[name] = label
		}
		return label
	}
}

// exportFrom renames the attributes that would become reserved labels.
func (reserved reservedLabels) exportFrom(attributes pcommon.Map, labelOf func(name string) string) {
	var colliding []string
	for name := range attributes.All() {
		if _, ok := reserved[labelOf(name)]; ok {
			colliding = append(colliding, name)
		}
	}

	slices.Sort(colliding)
	for _, name := range colliding {
		label := labelOf(name)
		exportAttribute(attributes, name, label, reserved[label])
	}
}

// exportAttribute removes an attribute whose label gets the value winner. If it has another value,
// that is kept under the name of the label, with the prefix exported_.
func exportAttribute(attributes pcommon.Map, name, label, winner string) {
	value := readText(attributes, name)
	attributes.Remove(name)
	if value == "" || value == winner {
		return
	}

	isTaken := func(name string) bool { return readText(attributes, name) != "" }
	attributes.PutStr(telemetry.FindExportedName(label, isTaken), value)
}

// putAttribute sets an attribute, and keeps its former value with the prefix exported_.
func putAttribute(attributes pcommon.Map, name, value string) {
	exportAttribute(attributes, name, name, value)
	attributes.PutStr(name, value)
}

// exportReserved renames the attributes of resources and points that Convert would overwrite.
func (s Settings) exportReserved(d pmetric.Metrics) {
	labelOf := map[origin]func(string) string{originOTLP: cacheLabelNames(s.labelNamer(originOTLP))}

	for _, r := range d.ResourceMetrics().All() {
		resource := r.Resource().Attributes()
		listTargetLabels(resource).exportFrom(resource, labelOf[originOTLP])

		for _, scope := range r.ScopeMetrics().All() {
			for _, m := range scope.Metrics().All() {
				o := originOf(m)
				namer := s.labelNamer(o)
				if labelOf[o] == nil {
					labelOf[o] = cacheLabelNames(namer)
				}

				in := scopedMetric{r, scope, m}
				reserved := listReservedLabels(in, namer, s.hasScopeLabels(in))
				visitPoints(m, func(point pcommon.Map) { reserved.exportFrom(point, labelOf[o]) })
			}
		}
	}
}

// A Page describes the labels of the Collector's exporter that serves a page. That exporter omits a
// series if two of its labels have the same name, or one begins with two underscores.
type Page struct {
	Namer       otlptranslator.LabelNamer
	ConstLabels map[string]string
	ScopeLabels bool                   // otel_scope_name and the like on each series
	IsPromoted  func(name string) bool // selects the attributes of a resource that its series get
}

// AdaptAttributes adds the promoted attributes to the points of r, and renames the attributes that
// the exporter would reject or overwrite.
func (p Page) AdaptAttributes(r pmetric.ResourceMetrics) {
	resource := r.Resource().Attributes()
	promoted := slices.DeleteFunc(sortNames(resource), func(name string) bool { return !p.IsPromoted(name) })
	labelOf := cacheLabelNames(p.Namer)

	for _, scope := range r.ScopeMetrics().All() {
		for _, m := range scope.Metrics().All() {
			reserved := listReservedLabels(scopedMetric{r, scope, m}, p.Namer, p.ScopeLabels)
			maps.Copy(reserved, p.ConstLabels)

			visitPoints(m, func(point pcommon.Map) {
				for _, name := range promoted {
					putAttribute(point, name, readText(resource, name))
				}
				reserved.exportFrom(point, labelOf)
				exportRejected(point, labelOf)
			})
		}
	}

	listTargetLabels(resource).exportFrom(resource, labelOf) // for target_info
	exportRejected(resource, labelOf)
}

// exportRejected renames the attributes whose label is repeated, or begins with two underscores.
func exportRejected(attributes pcommon.Map, labelOf func(name string) string) {
	values := map[string]string{}
	for _, name := range slices.Backward(sortNames(attributes)) { // a_b keeps its name, and not a.b
		label := labelOf(name)
		winner, isRepeated := values[label]
		if isRepeated || strings.HasPrefix(label, model.ReservedLabelPrefix) {
			exportAttribute(attributes, name, label, winner)
		} else {
			values[label] = readText(attributes, name)
		}
	}
}
