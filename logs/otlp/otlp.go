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
//
// An attribute that becomes a label is omitted from the text. These functions are pure.
package otlp

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/otlptranslator"
	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/arrival"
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

// Lines returns a line for each record, with the streams of table. Records without a time get now,
// in Unix ns. An error means that some records were skipped.
func Lines(data plog.Logs, table *arrival.Table, now int64) (list []logs.Entry, err error) {
	for _, rs := range data.ResourceLogs().All() {
		for _, ss := range rs.ScopeLogs().All() {
			for _, r := range ss.LogRecords().All() {
				e, convertErr := convertRecord(record{r, rs.Resource().Attributes(), ss.Scope()}, table, now)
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
func convertRecord(r record, table *arrival.Table, now int64) (logs.Entry, error) {
	found := r.collectLabels()
	write, known := formats[r.format()]
	if !known {
		return logs.Entry{}, fmt.Errorf("%s is %q; use json, logfmt or raw", formatHint, r.format())
	}

	text := write(r, func(name string) bool {
		_, label := found[name]
		return label || slices.Contains(hints, name)
	})

	for _, t := range []pcommon.Timestamp{r.ObservedTimestamp(), r.Timestamp()} {
		if t != 0 {
			now = int64(t)
		}
	}
	return logs.Entry{Stream: table.Stream(normalizeLabels(found)), Time: now, Line: text}, nil
}

// normalizeLabels returns labels with names that Loki accepts. It skips names that cannot be
// converted.
func normalizeLabels(found map[string]string) telemetry.Labels {
	namer := otlptranslator.LabelNamer{}
	b := labels.NewBuilder(labels.EmptyLabels())
	for name, value := range found {
		if name, err := namer.Build(name); err == nil {
			b.Set(name, telemetry.Text(value))
		}
	}
	return b.Labels()
}

// collectLabels returns the labels of r, by the names of their attributes.
func (r record) collectLabels() map[string]string {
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

	promoteAttributes(found, r.resource, r.resource, resourceHint)
	promoteAttributes(found, r.resource, r.Attributes(), resourceHint)
	promoteAttributes(found, r.Attributes(), r.Attributes(), recordHint)

	if n := r.SeverityNumber(); n != plog.SeverityNumberUnspecified {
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

	for _, name := range names {
		name = strings.TrimSpace(name)
		if v, ok := findAttribute(from, name); ok {
			found[name] = v.AsString()
		}
	}
}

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
	for _, m := range []pcommon.Map{r.resource, r.Attributes()} {
		if v, ok := m.Get(formatHint); ok {
			return v.AsString()
		}
	}
	return "json"
}
