package wire

import (
	"bytes"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// A fieldType is a string, or a message of OTLP that can contain one.
type fieldType uint8

const (
	otherField fieldType = iota
	stringField
	anyValue
	arrayValue
	keyValueList
	keyValue
	resource
	entityRef
	scope
	logsRequest
	resourceLogs
	scopeLogs
	logRecord
	tracesRequest
	resourceSpans
	scopeSpans
	span
	spanEvent
	spanLink
	spanStatus
	metricsRequest
	resourceMetrics
	scopeMetrics
	metric
	numberData
	numberPoint
	histogramData
	histogramPoint
	exponentialData
	exponentialPoint
	summaryData
	summaryPoint
	exemplar
)

// schema has the types of the fields of each message, by field number.
var schema = [...][16]fieldType{
	anyValue:     {1: stringField, 5: arrayValue, 6: keyValueList},
	arrayValue:   {1: anyValue},
	keyValueList: {1: keyValue},
	keyValue:     {1: stringField, 2: anyValue},
	resource:     {1: keyValue, 3: entityRef},
	entityRef:    {1: stringField, 2: stringField, 3: stringField, 4: stringField},
	scope:        {1: stringField, 2: stringField, 3: keyValue},

	logsRequest:  {1: resourceLogs},
	resourceLogs: {1: resource, 2: scopeLogs, 3: stringField},
	scopeLogs:    {1: scope, 2: logRecord, 3: stringField},
	logRecord:    {3: stringField, 5: anyValue, 6: keyValue, 12: stringField},

	tracesRequest: {1: resourceSpans},
	resourceSpans: {1: resource, 2: scopeSpans, 3: stringField},
	scopeSpans:    {1: scope, 2: span, 3: stringField},
	span:          {3: stringField, 5: stringField, 9: keyValue, 11: spanEvent, 13: spanLink, 15: spanStatus},
	spanEvent:     {2: stringField, 3: keyValue},
	spanLink:      {3: stringField, 4: keyValue},
	spanStatus:    {2: stringField},

	metricsRequest:  {1: resourceMetrics},
	resourceMetrics: {1: resource, 2: scopeMetrics, 3: stringField},
	scopeMetrics:    {1: scope, 2: metric, 3: stringField},
	metric: {
		1: stringField, 2: stringField, 3: stringField, 12: keyValue,
		5: numberData, 7: numberData, 9: histogramData, 10: exponentialData, 11: summaryData,
	},
	numberData:       {1: numberPoint},
	numberPoint:      {5: exemplar, 7: keyValue},
	histogramData:    {1: histogramPoint},
	histogramPoint:   {8: exemplar, 9: keyValue},
	exponentialData:  {1: exponentialPoint},
	exponentialPoint: {1: keyValue, 11: exemplar},
	summaryData:      {1: summaryPoint},
	summaryPoint:     {7: keyValue},
	exemplar:         {7: keyValue},
}

// RepairUTF8 returns r with U+FFFD in place of each run of invalid UTF-8 in its strings. Protobuf
// requires valid strings, and most receivers reject a whole request for one invalid string.
// The original Body is not modified, and a valid one is not copied.
func (r Request) RepairUTF8() Request {
	root := tracesRequest
	switch r.Signal {
	case Metrics:
		root = metricsRequest
	case Logs:
		root = logsRequest
	}
	if repaired := repairField(root, r.Body); repaired != nil {
		r.Body = repaired
	}
	return r
}

// repairField returns a repaired copy of the content of a field, or nil if it needs no repair.
// The malformed end of a message stays as it is.
func repairField(t fieldType, content []byte) (repaired []byte) {
	if t == stringField {
		if utf8.Valid(content) {
			return nil
		}
		return bytes.ToValidUTF8(content, []byte("\uFFFD"))
	}
	fields, copied := &schema[t], 0
	for offset := 0; offset < len(content); {
		n, typ, tagBytes := protowire.ConsumeTag(content[offset:])
		if tagBytes < 0 {
			break
		}
		offset += tagBytes
		var inner []byte
		var size int
		if typ == protowire.BytesType && int(n) < len(fields) && fields[n] != otherField {
			inner, size = protowire.ConsumeBytes(content[offset:])
			inner = repairField(fields[n], inner)
		} else {
			size = protowire.ConsumeFieldValue(n, typ, content[offset:])
		}
		if size < 0 {
			break
		}
		if inner != nil {
			repaired = protowire.AppendBytes(append(repaired, content[copied:offset]...), inner)
			copied = offset + size
		}
		offset += size
	}
	if repaired == nil {
		return nil
	}
	return append(repaired, content[copied:]...)
}
