package otelcol

import (
	"encoding/binary"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// A thriftStruct has the field with the ID i+1 at index i; nil is an absent field. A value is a
// bool, int16, int32, int64, float64, string, thriftStruct or thriftList.
type thriftStruct []any

type thriftList []thriftStruct

// getThriftTypes returns the type of v in the binary and in the compact protocol.
func getThriftTypes(v any) (inBinary, inCompact byte) {
	switch v.(type) {
	case bool:
		return 2, 1
	case float64:
		return 4, 7
	case int16:
		return 6, 4
	case int32:
		return 8, 5
	case int64:
		return 10, 6
	case string:
		return 11, 8
	case thriftStruct:
		return 12, 12
	}
	return 15, 9
}

func appendBinaryThrift(b []byte, v any) []byte {
	switch v := v.(type) {
	case string:
		return append(binary.BigEndian.AppendUint32(b, uint32(len(v))), v...)
	case thriftList:
		b = binary.BigEndian.AppendUint32(append(b, 12), uint32(len(v)))
		for _, element := range v {
			b = appendBinaryThrift(b, element)
		}
		return b
	case thriftStruct:
		for i, field := range v {
			if field != nil {
				typ, _ := getThriftTypes(field)
				b = appendBinaryThrift(append(b, typ, 0, byte(i+1)), field)
			}
		}
		return append(b, 0)
	}
	b, _ = binary.Append(b, binary.BigEndian, v)
	return b
}

// appendCompactThrift encodes lists of up to 14 elements, and every bool as true.
func appendCompactThrift(b []byte, v any) []byte {
	switch v := v.(type) {
	case int32:
		return binary.AppendVarint(b, int64(v))
	case int64:
		return binary.AppendVarint(b, v)
	case float64:
		return binary.LittleEndian.AppendUint64(b, math.Float64bits(v))
	case string:
		return protowire.AppendString(b, v)
	case thriftList:
		b = append(b, byte(len(v))<<4|12)
		for _, element := range v {
			b = appendCompactThrift(b, element)
		}
	case thriftStruct:
		last := -1
		for i, field := range v {
			if field != nil {
				_, typ := getThriftTypes(field)
				b, last = appendCompactThrift(append(b, byte(i-last)<<4|typ), field), i
			}
		}
		return append(b, 0)
	}
	return b
}

// encodeThriftCall returns a one-way call with one argument, in the binary and in the compact protocol.
func encodeThriftCall(method string, argument any) (inBinary, inCompact []byte) {
	inBinary = appendBinaryThrift(appendBinaryThrift([]byte{0x80, 1, 0, 4}, method), int32(1))
	inCompact = appendCompactThrift([]byte{0x82, 4<<5 | 1, 1}, method)
	return appendBinaryThrift(inBinary, thriftStruct{argument}), appendCompactThrift(inCompact, thriftStruct{argument})
}

func newJaegerBatch(spanName string) thriftStruct {
	tags := thriftList{
		{"span.kind", int32(0), "client"}, {"d", int32(1), nil, 1.5}, {"error", int32(2), nil, nil, true},
		{"http.status_code", int32(3), nil, nil, nil, int64(500)}, {"b", int32(4), nil, nil, nil, nil, "\x01"},
	}
	references, logs := thriftList{{int32(1), int64(1), int64(2), int64(5)}}, thriftList{{int64(7), tags[:1]}}
	span := thriftStruct{int64(1), int64(2), int64(3), int64(4), spanName, references, int32(1), int64(1000), int64(10), tags, logs}
	return thriftStruct{thriftStruct{"shop", tags[:1]}, thriftList{span}}
}

func newZipkinThriftSpans(spanName string) thriftList {
	host := thriftStruct{int32(0x7f000001), int16(80), "shop", "0123456789abcdef"}
	annotations := thriftList{{int64(1), "cs", host}, {int64(2), "cr", host}}
	tags := thriftList{{"http.status_code", "500", int32(6), host}, {"b", "\x01", int32(0)}, {"i", "\x00\x01", int32(2)}, {"d", "12345678", int32(5)}}
	return thriftList{{int64(1), nil, spanName, int64(2), int64(3), annotations, nil, tags, true, int64(1000), int64(10), int64(4)}}
}

// encodeField returns a protobuf field whose content is the parts, which are strings or bytes.
func encodeField[T string | []byte](number protowire.Number, parts ...T) []byte {
	var content []byte
	for _, part := range parts {
		content = append(content, part...)
	}
	return nestFields(content, number)
}

const fuzzTraceID, fuzzSpanID = "0123456789abcdef", "01234567"

func encodeJaegerProto(spanName string) []byte {
	tag := slices.Concat(encodeField(1, "span.kind"), encodeField(3, "client"))
	number := slices.Concat(encodeField(1, "http.status_code"), []byte("\x10\x02\x28\x05"))
	process := slices.Concat(encodeField(1, "shop"), encodeField(2, tag))
	span := slices.Concat(encodeField(1, fuzzTraceID), encodeField(2, fuzzSpanID), encodeField(3, spanName),
		encodeField(4, encodeField(1, fuzzTraceID), encodeField(2, fuzzSpanID)), encodeField(6, "\x08\x01\x10\x02"), encodeField(7, "\x08\x01"),
		encodeField(8, tag), encodeField(8, number), encodeField(9, encodeField(1, "\x08\x01"), encodeField(2, tag)), encodeField(10, process))
	return encodeField(1, encodeField(1, span), encodeField(2, process))
}

func encodeZipkinProto(spanName string) []byte {
	endpoint := slices.Concat(encodeField(1, "shop"), encodeField(2, "\x7f\x00\x00\x01"), []byte("\x20\x50"))
	return encodeField(1, encodeField(1, fuzzTraceID), encodeField(2, fuzzSpanID), encodeField(3, fuzzSpanID), []byte("\x20\x01"), encodeField(5, spanName),
		[]byte("\x31\x01\x00\x00\x00\x00\x00\x00\x00\x38\x05"), encodeField(8, endpoint), encodeField(9, endpoint),
		encodeField(10, encodeField(2, "a|{}|1")), encodeField(11, encodeField(1, "error"), encodeField(2, "true")))
}

const zipkinV1JSON = `[{"traceId":"0102030405060708","id":"0102030405060708","parentId":"0102030405060709","name":"` + fuzzMarker + `","timestamp":1,"duration":2,
"annotations":[{"timestamp":1,"value":"sr","endpoint":{"serviceName":"shop","ipv4":"127.0.0.1","port":80}}],
"binaryAnnotations":[{"key":"http.status_code","value":"500","endpoint":{"serviceName":"shop"}},{"key":"lc","value":"x"}]}]`

const zipkinV2JSON = `[{"traceId":"0102030405060708","id":"0102030405060708","parentId":"0102030405060709","name":"` + fuzzMarker + `","kind":"CLIENT","timestamp":1,"duration":2,
"localEndpoint":{"serviceName":"shop","ipv4":"127.0.0.1"},"remoteEndpoint":{"ipv6":"::1","port":80},"annotations":[{"timestamp":1,"value":"a|{\"k\":1}|2"}],
"tags":{"error":"true","otel.status_code":"ERROR","n":"1.5","otlp.link.0":"01020304050607080102030405060708|0102030405060708|s|{\"k\":[1]}|0"}}]`

const otlpAttributes = `"attributes":[{"key":"service.name","value":{"stringValue":"` + fuzzMarker + `"}},
{"key":"k","value":{"kvlistValue":{"values":[{"key":"a","value":{"arrayValue":{"values":[{"intValue":"1"},{"bytesValue":"AQ=="},{"doubleValue":1.5}]}}}]}}}]`

const otlpMetricsJSON = `{"resourceMetrics":[{"resource":{` + otlpAttributes + `},"scopeMetrics":[{"scope":{"name":"s"},"metrics":[
{"name":"g","unit":"By/s","gauge":{"dataPoints":[{"asInt":"1","timeUnixNano":"1000000000","exemplars":[{"asDouble":1,"spanId":"0102030405060708"}]}]}},
{"name":"c","sum":{"isMonotonic":true,"aggregationTemporality":1,"dataPoints":[{"asDouble":3,"timeUnixNano":"1000000000"}]}},
{"name":"h","histogram":{"aggregationTemporality":1,"dataPoints":[{"count":"3","sum":1,"bucketCounts":["1","2"],"explicitBounds":[1],"timeUnixNano":"1000000000"}]}},
{"name":"e","exponentialHistogram":{"aggregationTemporality":1,"dataPoints":[
	{"count":"3","scale":9,"timeUnixNano":"1000000000","positive":{"offset":-2,"bucketCounts":["1","2"]}},
	{"count":"1","scale":3,"startTimeUnixNano":"1000000000","timeUnixNano":"2000000000","positive":{"offset":70000,"bucketCounts":["1"]}}]}},
{"name":"q","summary":{"dataPoints":[{"count":"1","quantileValues":[{"quantile":0.5,"value":1}]}]}}]}]}]}`

const otlpLogsJSON = `{"resourceLogs":[{"resource":{` + otlpAttributes + `},"scopeLogs":[{"logRecords":[{"severityNumber":9,"body":{"stringValue":"a"},
"attributes":[{"key":"loki.format","value":{"stringValue":"logfmt"}},{"key":"loki.resource.labels","value":{"stringValue":"k"}}]}]}]}]}`

const otlpTracesJSON = `{"resourceSpans":[{"resource":{` + otlpAttributes + `},"scopeSpans":[{"spans":[{"name":"a","kind":2,"status":{"code":2},
"traceId":"01020304050607080102030405060708","spanId":"0102030405060708","events":[{"name":"e"}],"links":[{"spanId":"0102030405060708"}]}]}]}]}`
