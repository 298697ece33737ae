package otlpjson

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/divvy-collector/divvy/base/accounting"
)

// A PartialError reports the spans, log records or data points that a decoder has left out.
type PartialError struct {
	Items int
	Cause error // of the first one
}

func (e *PartialError) Error() string {
	return fmt.Sprintf("a part of the request is not valid: %v", e.Cause)
}

// CountAsFailed adds the items to a ledger.
func (e *PartialError) CountAsFailed(ledger *accounting.Ledger, unit accounting.Unit) {
	failure := accounting.Failure{Error: "the items cannot be decoded", Content: e.Cause.Error(), Status: accounting.InvalidInput}
	ledger.AddFailed(unit, e.Items, failure)
}

// Decode calls decode with the valid items of a request. If the error is a *PartialError, the result
// has the other items.
func Decode[T any](text []byte, decode func([]byte) (T, error)) (T, error) {
	text = RemoveNulls(text)
	data, cause := decode(text)
	if cause == nil {
		return data, nil
	}

	root := place{isValid: func(request []byte) bool {
		_, err := decode(request)
		return err == nil
	}}
	valid := root.pruneObject(text, requestFields)
	kept := countItems(valid, requestFields)
	if kept == 0 {
		return data, cause
	}

	data, err := decode(valid)
	if err != nil {
		return data, err
	}
	return data, &PartialError{Items: countItems(text, requestFields) - kept, Cause: cause}
}

// Tolerate returns a decoder that calls Decode.
func Tolerate[T any](decode func([]byte) (T, error)) func([]byte) (T, error) {
	return func(text []byte) (T, error) { return Decode(text, decode) }
}

// A schema has the fields of a message that lead to items. It is nil for an item.
type schema map[string]schema

var (
	pointFields  = schema{"datapoints": nil}
	metricFields = schema{
		"gauge":                pointFields,
		"sum":                  pointFields,
		"summary":              pointFields,
		"histogram":            pointFields,
		"exponentialhistogram": pointFields,
	}
	requestFields = schema{
		"resourcespans":   {"scopespans": {"spans": nil}},
		"resourcelogs":    {"scopelogs": {"logrecords": nil}},
		"resourcemetrics": {"scopemetrics": {"metrics": metricFields}},
	}
)

// findField returns the schema of a field. Protobuf's JSON allows both logRecords and log_records.
func (s schema) findField(name string) (_ schema, ok bool) {
	inner, ok := s[strings.ToLower(strings.ReplaceAll(name, "_", ""))]
	return inner, ok
}

// countItems returns the number of items in a message, or in a list of messages.
func countItems(value []byte, s schema) (n int) {
	var list []json.RawMessage
	if json.Unmarshal(value, &list) != nil {
		list = []json.RawMessage{value}
	}
	if s == nil {
		return len(list)
	}

	for _, message := range list {
		var fields map[string]json.RawMessage
		_ = json.Unmarshal(message, &fields) // other values have no items
		for name, field := range fields {
			if inner, ok := s.findField(name); ok {
				n += countItems(field, inner)
			}
		}
	}
	return n
}

// A place is the position of a value in a request.
type place struct {
	before, after string // the text of a request that has only this value
	isValid       func(request []byte) bool
}

func (p place) enter(before, after string) place {
	return place{p.before + before, after + p.after, p.isValid}
}

func (p place) accepts(value []byte) bool {
	return p.isValid([]byte(p.before + string(value) + p.after))
}

// pruneObject returns a message without its invalid items, or nil if it is invalid itself.
func (p place) pruneObject(message []byte, s schema) []byte {
	if p.accepts(message) {
		return message
	}

	var fields map[string]json.RawMessage
	if s == nil || json.Unmarshal(message, &fields) != nil {
		return nil
	}
	for name, value := range fields {
		if inner, ok := s.findField(name); ok {
			fields[name] = p.enter(`{"`+name+`":`, "}").pruneField(value, inner)
		}
		if fields[name] == nil {
			delete(fields, name)
		}
	}

	pruned, err := json.Marshal(fields)
	if err != nil || !p.accepts(pruned) {
		return nil
	}
	return pruned
}

// pruneField is like pruneObject for a message, or a list of messages.
func (p place) pruneField(value []byte, s schema) []byte {
	var list []json.RawMessage
	if json.Unmarshal(value, &list) != nil {
		return p.pruneObject(value, s)
	}

	element := p.enter("[", "]")
	valid := list[:0]
	for _, message := range list {
		if pruned := element.pruneObject(message, s); pruned != nil {
			valid = append(valid, pruned)
		}
	}

	pruned, _ := json.Marshal(valid) // the elements are valid JSON
	return pruned
}
