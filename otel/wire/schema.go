package wire

import (
	"github.com/divvy-collector/divvy/base/protofield"
)

// A fieldType is a scalar type or a message of OTLP.
type fieldType uint8

const (
	unknownField fieldType = iota
	varint
	fixed32
	fixed64
	packedVarints // this and the following types are length-delimited
	packedFixed64
	bytesField
	traceID
	spanID
	stringField // the following types are messages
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
	gaugeData
	sumData
	numberPoint
	histogramData
	histogramPoint
	exponentialData
	exponentialPoint
	summaryData
	summaryPoint
	exemplar
	buckets
	quantile
)

// wireType returns the encoding of a known type.
func (t fieldType) wireType() uint64 {
	return wireTypes[min(t, packedVarints)]
}

var wireTypes = [...]uint64{
	varint:        protofield.Varint,
	fixed32:       protofield.Fixed32,
	fixed64:       protofield.Fixed64,
	packedVarints: protofield.Bytes,
}

// schema has the types of the fields of each message, by field number.
var schema = [...][17]fieldType{
	anyValue: {
		1: stringField, 2: varint, 3: varint, 4: fixed64, 5: arrayValue, 6: keyValueList, 7: bytesField, 8: varint,
	},
	arrayValue:   {1: anyValue},
	keyValueList: {1: keyValue},
	keyValue:     {1: stringField, 2: anyValue, 3: varint},
	resource:     {1: keyValue, 2: varint, 3: entityRef},
	entityRef:    {1: stringField, 2: stringField, 3: stringField, 4: stringField},
	scope:        {1: stringField, 2: stringField, 3: keyValue, 4: varint},

	logsRequest:  {1: resourceLogs},
	resourceLogs: {1: resource, 2: scopeLogs, 3: stringField},
	scopeLogs:    {1: scope, 2: logRecord, 3: stringField},
	logRecord: {
		1: fixed64, 2: varint, 3: stringField, 5: anyValue, 6: keyValue, 7: varint, 8: fixed32,
		9: traceID, 10: spanID, 11: fixed64, 12: stringField,
	},

	tracesRequest: {1: resourceSpans},
	resourceSpans: {1: resource, 2: scopeSpans, 3: stringField},
	scopeSpans:    {1: scope, 2: span, 3: stringField},
	span: {
		1: traceID, 2: spanID, 3: stringField, 4: spanID, 5: stringField, 6: varint, 7: fixed64, 8: fixed64,
		9: keyValue, 10: varint, 11: spanEvent, 12: varint, 13: spanLink, 14: varint, 15: spanStatus, 16: fixed32,
	},
	spanEvent:  {1: fixed64, 2: stringField, 3: keyValue, 4: varint},
	spanLink:   {1: traceID, 2: spanID, 3: stringField, 4: keyValue, 5: varint, 6: fixed32},
	spanStatus: {2: stringField, 3: varint},

	metricsRequest:  {1: resourceMetrics},
	resourceMetrics: {1: resource, 2: scopeMetrics, 3: stringField},
	scopeMetrics:    {1: scope, 2: metric, 3: stringField},
	metric: {
		1: stringField, 2: stringField, 3: stringField, 12: keyValue,
		5: gaugeData, 7: sumData, 9: histogramData, 10: exponentialData, 11: summaryData,
	},
	gaugeData:     {1: numberPoint},
	sumData:       {1: numberPoint, 2: varint, 3: varint},
	numberPoint:   {2: fixed64, 3: fixed64, 4: fixed64, 5: exemplar, 6: fixed64, 7: keyValue, 8: varint},
	histogramData: {1: histogramPoint, 2: varint},
	histogramPoint: {
		2: fixed64, 3: fixed64, 4: fixed64, 5: fixed64, 6: packedFixed64, 7: packedFixed64,
		8: exemplar, 9: keyValue, 10: varint, 11: fixed64, 12: fixed64,
	},
	exponentialData: {1: exponentialPoint, 2: varint},
	exponentialPoint: {
		1: keyValue, 2: fixed64, 3: fixed64, 4: fixed64, 5: fixed64, 6: varint, 7: fixed64,
		8: buckets, 9: buckets, 10: varint, 11: exemplar, 12: fixed64, 13: fixed64, 14: fixed64,
	},
	buckets:      {1: varint, 2: packedVarints},
	summaryData:  {1: summaryPoint},
	summaryPoint: {2: fixed64, 3: fixed64, 4: fixed64, 5: fixed64, 6: quantile, 7: keyValue, 8: varint},
	quantile:     {1: fixed64, 2: fixed64},
	exemplar:     {2: fixed64, 3: fixed64, 4: spanID, 5: traceID, 6: fixed64, 7: keyValue},
}

// findRoot returns the type of a request.
func (s Signal) findRoot() fieldType {
	switch s {
	case Metrics:
		return metricsRequest
	case Logs:
		return logsRequest
	}
	return tracesRequest
}
