package otlp

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/go-logfmt/logfmt"
	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/divvy-collector/divvy/telemetry"
)

// An omitFunc reports whether an attribute is left out of the text.
type omitFunc func(name string, value pcommon.Value) bool

// formats maps the values of loki.format to encoders. Each skips the attributes for which omit is
// true.
var formats = map[string]func(r record, omit omitFunc) []byte{
	"json":   encodeJSON,
	"logfmt": encodeLogfmt,
	"raw":    func(r record, _ omitFunc) []byte { return []byte(r.Body().AsString()) },
}

// A jsonRecord is a line in the json format.
type jsonRecord struct {
	Body       any            `json:"body,omitempty"`
	TraceID    string         `json:"traceid,omitempty"`
	SpanID     string         `json:"spanid,omitempty"`
	Severity   string         `json:"severity,omitempty"`
	Flags      uint32         `json:"flags,omitempty"`
	Attributes map[string]any `json:"attributes,omitempty"`
	Resources  map[string]any `json:"resources,omitempty"`
	Scope      *jsonScope     `json:"instrumentation_scope,omitempty"`
}

type jsonScope struct {
	Name       string         `json:"name,omitempty"`
	Version    string         `json:"version,omitempty"`
	Attributes map[string]any `json:"attributes,omitempty"`
}

func encodeJSON(r record, omit omitFunc) []byte {
	o := jsonRecord{
		TraceID:    traceID(r),
		SpanID:     spanID(r),
		Severity:   r.SeverityText(),
		Flags:      uint32(r.Flags()),
		Attributes: filterAttributes(r.Attributes(), omit),
		Resources:  filterAttributes(r.resource, omit),
	}
	if r.Body().Type() != pcommon.ValueTypeEmpty {
		o.Body = r.Body().AsRaw()
	}
	if name := r.scope.Name(); name != "" {
		o.Scope = &jsonScope{name, r.scope.Version(), r.scope.Attributes().AsRaw()}
	}

	text, err := json.Marshal(o)
	if err != nil { // a number that JSON cannot represent, such as NaN
		return encodeLogfmt(r, omit)
	}
	return text
}

func traceID(r record) string {
	id := r.TraceID()
	if id.IsEmpty() {
		return ""
	}
	return hex.EncodeToString(id[:])
}

func spanID(r record) string {
	id := r.SpanID()
	if id.IsEmpty() {
		return ""
	}
	return hex.EncodeToString(id[:])
}

// filterAttributes returns the attributes that stay in the text.
func filterAttributes(m pcommon.Map, omit omitFunc) map[string]any {
	out := map[string]any{}
	for name, value := range m.All() {
		if !omit(name, value) {
			out[name] = value.AsRaw()
		}
	}
	return out
}

type logfmtPair struct {
	key   string
	value any
}

func encodeLogfmt(r record, omit omitFunc) []byte {
	list := convertBody(r.Body())
	for _, p := range []logfmtPair{{"traceID", traceID(r)}, {"spanID", spanID(r)}, {"severity", r.SeverityText()}} {
		if p.value != "" {
			list = setPair(list, p)
		}
	}
	if r.Flags() != 0 {
		list = setPair(list, logfmtPair{"flags", uint32(r.Flags())})
	}

	for name, value := range r.Attributes().All() {
		if !omit(name, value) {
			list = appendFlattened(list, "attribute_"+name, value)
		}
	}
	for name, value := range r.resource.All() {
		if !omit(name, value) {
			list = appendFlattened(list, "resource_"+name, value)
		}
	}

	if name := r.scope.Name(); name != "" {
		list = append(list, logfmtPair{"instrumentation_scope_name", name})
		if version := r.scope.Version(); version != "" {
			list = append(list, logfmtPair{"instrumentation_scope_version", version})
		}
		for name, value := range r.scope.Attributes().All() {
			list = appendFlattened(list, "instrumentation_scope_attribute_"+name, value)
		}
	}

	var out bytes.Buffer
	e := logfmt.NewEncoder(&out)
	for _, p := range list {
		_ = e.EncodeKeyval(p.key, p.value) // skips pairs with an invalid key or value
	}
	return out.Bytes()
}

// setPair appends p, unless list has it. A field of the body with another value gets the prefix exported_.
func setPair(list []logfmtPair, p logfmtPair) []logfmtPair {
	hasKey := func(key string) bool {
		return slices.ContainsFunc(list, func(other logfmtPair) bool { return other.key == key })
	}

	for i := range list {
		if list[i].key != p.key {
			continue
		}
		if fmt.Sprint(list[i].value) == fmt.Sprint(p.value) {
			return list
		}
		list[i].key = telemetry.FindExportedName(p.key, hasKey)
		break
	}
	return append(list, p)
}

// convertBody returns the pairs for a body. A string in logfmt is split into its own pairs.
func convertBody(v pcommon.Value) (list []logfmtPair) {
	switch v.Type() {
	case pcommon.ValueTypeMap:
		return appendFlattened(nil, "", v)
	case pcommon.ValueTypeSlice:
		return appendFlattened(nil, "body", v)
	case pcommon.ValueTypeEmpty:
		return nil
	case pcommon.ValueTypeStr:
		d := logfmt.NewDecoder(bytes.NewReader([]byte(v.Str())))
		d.ScanRecord()
		for d.ScanKeyval() {
			list = append(list, logfmtPair{string(d.Key()), string(d.Value())})
		}
		if d.Err() == nil {
			return list
		}
	}
	return []logfmtPair{{"msg", v.AsRaw()}}
}

// appendFlattened adds a value, or each one inside it, under keys such as a_b_0.
func appendFlattened(list []logfmtPair, key string, v pcommon.Value) []logfmtPair {
	prefix := key
	if prefix != "" {
		prefix += "_"
	}

	switch v.Type() {
	case pcommon.ValueTypeEmpty:
		return list
	case pcommon.ValueTypeMap:
		for name, inner := range v.Map().All() {
			list = appendFlattened(list, prefix+name, inner)
		}
		return list
	case pcommon.ValueTypeSlice:
		for i, inner := range v.Slice().All() {
			list = appendFlattened(list, prefix+strconv.Itoa(i), inner)
		}
		return list
	}
	return append(list, logfmtPair{key, v.AsRaw()})
}
