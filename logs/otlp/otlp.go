// Package otlp converts between OpenTelemetry log records and lines, as the OpenTelemetry
// Collector's Loki exporter and receiver do.
//
//	record, resource, scope ─► labels and a text ─► logs.Entry      Lines
//	logs.Entry ─► body, labels as attributes ─► record              Records
//
// Hint attributes of a record or its resource control the conversion:
//
//	loki.attribute.labels  names of its attributes that are labels
//	loki.resource.labels   names of attributes of the resource that are labels
//	loki.format            json, logfmt or raw
//	loki.tenant            name of the attribute that has the tenant; see Settings
//
// An attribute that becomes a label is omitted from the text. These functions are pure.
package otlp

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/otlptranslator"
	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/telemetry"
)

const (
	recordHint   = "loki.attribute.labels"
	resourceHint = "loki.resource.labels"
	tenantHint   = "loki.tenant"
	formatHint   = "loki.format"
)

// hints lists the hint attributes, which are omitted from the text.
var hints = []string{recordHint, resourceHint, tenantHint, formatHint}

// Settings controls the labels of lines.
type Settings struct {
	// DefaultLabels disables the labels exporter, job, instance and level that it maps to false.
	DefaultLabels map[string]bool
	// TenantHint enables the hint loki.tenant.
	TenantHint bool
	// NamespaceLabel takes the label namespace from the resource's k8s.namespace.name, and from nothing else.
	NamespaceLabel bool
	// LegacyNames keeps repeated underscores in label names, and prefixes a single leading one with "key".
	LegacyNames bool
}

func (s Settings) isEnabled(label string) bool {
	enabled, isSet := s.DefaultLabels[label]
	return enabled || !isSet
}

// Lines is Settings.Lines with the default settings.
func Lines(data plog.Logs, table *logsource.StreamTable, now int64) (list []logs.Entry, err error) {
	return Settings{}.Lines(data, table, now)
}

// Lines returns a line for each record, with the streams of table. Records without a time get now,
// in Unix ns. An error means that some records were skipped.
func (s Settings) Lines(data plog.Logs, table *logsource.StreamTable, now int64) (list []logs.Entry, err error) {
	for _, rs := range data.ResourceLogs().All() {
		for _, ss := range rs.ScopeLogs().All() {
			for _, r := range ss.LogRecords().All() {
				e, convertErr := s.convertRecord(record{r, rs.Resource().Attributes(), ss.Scope()}, table, now)
				if convertErr != nil {
					err = convertErr
					continue
				}
				list = append(list, e)
			}
		}
	}
	return list, err
}

// A record is a log record with its resource and scope.
type record struct {
	plog.LogRecord
	resource pcommon.Map
	scope    pcommon.InstrumentationScope
}

// convertRecord returns one record as a line.
func (s Settings) convertRecord(r record, table *logsource.StreamTable, now int64) (logs.Entry, error) {
	found := r.collectLabels(s)
	write, known := formats[r.format()]
	if !known {
		return logs.Entry{}, fmt.Errorf("%s is %q; use json, logfmt or raw", formatHint, r.format())
	}

	text := write(r, func(name string, value pcommon.Value) bool {
		label, hasLabel := found[name]
		isLabel := hasLabel && label == value.AsString()
		return isLabel || slices.Contains(hints, name)
	})

	for _, t := range []pcommon.Timestamp{r.ObservedTimestamp(), r.Timestamp()} {
		if t != 0 {
			now = int64(t)
		}
	}

	b := labels.NewBuilder(telemetry.RenameTenantLabel(s.normalizeLabels(found)))
	if s.NamespaceLabel {
		r.setNamespace(b)
	}
	if s.TenantHint {
		b.Set(logs.LabelTenant, telemetry.Text(r.findTenant()))
	}
	return logs.Entry{Stream: table.Stream(b.Labels()), Time: now, Line: text}, nil
}

// normalizeLabels returns labels with names that Loki accepts. It skips names that cannot be
// converted. Of a_b and a.b, the second becomes exported_a_b.
func (s Settings) normalizeLabels(found map[string]string) telemetry.Labels {
	//lint:ignore SA1019 The Collector's Loki exporter used this rule until it was removed.
	namer := otlptranslator.LabelNamer{UnderscoreLabelSanitization: s.LegacyNames}
	namer.PreserveMultipleUnderscores = s.LegacyNames

	b := labels.NewBuilder(labels.EmptyLabels())
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(found))) {
		if label, err := namer.Build(name); err == nil && found[name] != "" {
			telemetry.AddLabel(b, label, telemetry.Text(found[name]))
		}
	}
	return b.Labels()
}

// setNamespace sets the label namespace to that of the resource. Another value gets the prefix exported_.
func (r record) setNamespace(b *labels.Builder) {
	var namespace string
	if v, ok := r.resource.Get("k8s.namespace.name"); ok {
		namespace = telemetry.Text(v.AsString())
	}

	if own := b.Get(telemetry.NamespaceLabel); own != "" && own != namespace {
		b.Set(model.ExportedLabelPrefix+telemetry.NamespaceLabel, own)
	}
	b.Set(telemetry.NamespaceLabel, namespace)
}

// collectLabels returns the labels of r, by the names of their attributes.
func (r record) collectLabels(s Settings) map[string]string {
	found := map[string]string{"exporter": "OTLP"}
	if service, ok := r.resource.Get("service.name"); ok {
		found["job"] = service.AsString()
		if namespace, ok := r.resource.Get("service.namespace"); ok {
			found["job"] = namespace.AsString() + "/" + service.AsString()
		}
	}
	if instance, ok := r.resource.Get("service.instance.id"); ok {
		found["instance"] = instance.AsString()
	}
	for name := range s.DefaultLabels {
		if !s.isEnabled(name) {
			delete(found, name)
		}
	}

	promoteAttributes(found, r.resource, r.resource, resourceHint)
	promoteAttributes(found, r.resource, r.Attributes(), resourceHint)
	promoteAttributes(found, r.Attributes(), r.Attributes(), recordHint)

	if n := r.SeverityNumber(); n != plog.SeverityNumberUnspecified && s.isEnabled("level") {
		found["level"] = strings.ToUpper(n.String())
		if level, ok := r.Attributes().Get("level"); ok {
			found["level"] = level.AsString()
		}
	}
	return found
}

// promoteAttributes adds to found the attributes of from that are listed in hinted[hint].
func promoteAttributes(found map[string]string, from, hinted pcommon.Map, hint string) {
	value, ok := hinted.Get(hint)
	if !ok {
		return
	}

	names := strings.Split(value.AsString(), ",")
	if value.Type() == pcommon.ValueTypeSlice {
		names = nil
		for _, element := range value.Slice().All() {
			names = append(names, element.AsString())
		}
	}

	for _, name := range names[:min(len(names), maxHintedNames)] {
		name = strings.TrimSpace(name)
		if v, ok := findAttribute(from, name); ok {
			found[name] = v.AsString()
		}
	}
}

// maxHintedNames bounds the searches of the attributes for one hint. Loki allows 15 labels by default.
const maxHintedNames = 500

// findAttribute returns an attribute, or a field of one that is a map: a.b is b in a.
func findAttribute(m pcommon.Map, name string) (pcommon.Value, bool) {
	if v, ok := m.Get(name); ok {
		return v, true
	}

	for i := len(name) - 1; i > 0; i-- {
		if name[i] != '.' {
			continue
		}
		if v, ok := m.Get(name[:i]); ok && v.Type() == pcommon.ValueTypeMap {
			if inner, ok := findAttribute(v.Map(), name[i+1:]); ok {
				return inner, true
			}
		}
	}
	return pcommon.Value{}, false
}

// format returns the output format of r.
func (r record) format() string {
	if v, ok := r.findHint(formatHint); ok {
		return v.AsString()
	}
	return "json"
}

// findTenant returns the value of the attribute that the hint loki.tenant names, or "".
func (r record) findTenant() string {
	name, ok := r.findHint(tenantHint)
	if !ok {
		return ""
	}

	if tenant, ok := r.findHint(name.Str()); ok {
		return tenant.Str()
	}
	return ""
}

// findHint returns an attribute of the resource, or else of the record.
func (r record) findHint(name string) (pcommon.Value, bool) {
	if v, ok := r.resource.Get(name); ok {
		return v, true
	}
	return r.Attributes().Get(name)
}
