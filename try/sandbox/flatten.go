package sandbox

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// A flattener writes each span, log record and data point of OTLP's JSON as one line:
//
//	span name="GET /cart" attributes.http.route="/cart" kind=2 resource.attributes.service.name="shop"
type flattener struct {
	isCurrent func(ns int64) bool
	items     []string
}

// nestedLists leads from a request to its items. The value is the name of an item, or "" for a group.
var nestedLists = map[string]string{
	"resourceSpans": "", "scopeSpans": "", "spans": "span",
	"resourceLogs": "", "scopeLogs": "", "logRecords": "log",
	"resourceMetrics": "", "scopeMetrics": "", "metrics": "", "dataPoints": "metric",
}

// flattenRequest returns the items of valid JSON, without the times for which isCurrent is true.
func flattenRequest(request []byte, isCurrent func(int64) bool) []string {
	decoder := json.NewDecoder(bytes.NewReader(request))
	decoder.UseNumber()
	var root map[string]any
	_ = decoder.Decode(&root)

	f := flattener{isCurrent: isCurrent}
	f.flattenObject("", root, nil)
	return f.items
}

// flattenObject adds the items at or below object. Items inherit the fields of their groups.
func (f *flattener) flattenObject(item string, object map[string]any, inherited []string) {
	for _, kind := range []string{"gauge", "sum", "histogram", "exponentialHistogram", "summary"} {
		if data, ok := object[kind].(map[string]any); ok {
			delete(object, kind)
			maps.Copy(object, data)
			object["type"] = kind
		}
	}

	fields := slices.Clone(inherited)
	list := ""
	for name, value := range object {
		if _, ok := nestedLists[name]; ok {
			list = name
		} else {
			fields = f.appendFields(fields, name, value)
		}
	}

	if item != "" {
		slices.SortFunc(fields, compareFields)
		f.items = append(f.items, strings.Join(append([]string{item}, fields...), " "))
	}

	children, _ := object[list].([]any)
	for _, child := range children {
		f.flattenObject(nestedLists[list], child.(map[string]any), fields)
	}
}

// compareFields sorts the name or body first.
func compareFields(a, b string) int {
	key := func(field string) string {
		if strings.HasPrefix(field, "name=") || strings.HasPrefix(field, "body") {
			return " " + field
		}
		return field
	}
	return strings.Compare(key(a), key(b))
}

func (f *flattener) appendFields(fields []string, path string, value any) []string {
	switch v := value.(type) {
	case map[string]any:
		for name, inner := range v {
			switch name {
			case "intValue": // JSON has it as a string
				fields = append(fields, fmt.Sprintf("%s=%s", path, inner))
			case "stringValue", "boolValue", "doubleValue", "bytesValue", "arrayValue", "kvlistValue", "values":
				fields = f.appendFields(fields, path, inner)
			default:
				fields = f.appendFields(fields, path+"."+name, inner)
			}
		}
		return fields
	case []any:
		hasObjects := slices.ContainsFunc(v, func(e any) bool {
			_, ok := e.(map[string]any)
			return ok
		})
		if !hasObjects {
			return append(fields, strings.ReplaceAll(fmt.Sprintf("%s=%v", path, v), " ", ","))
		}

		for i, element := range v {
			if pair, _ := element.(map[string]any); pair["key"] != nil {
				fields = f.appendFields(fields, fmt.Sprintf("%s.%s", path, pair["key"]), pair["value"])
			} else {
				fields = f.appendFields(fields, fmt.Sprintf("%s[%d]", path, i), element)
			}
		}
		return fields
	case string:
		if ns, _ := strconv.ParseInt(v, 10, 64); strings.HasSuffix(path, "UnixNano") && f.isCurrent(ns) {
			return fields
		}
		return append(fields, fmt.Sprintf("%s=%q", path, v))
	}
	return append(fields, fmt.Sprintf("%s=%v", path, value))
}
