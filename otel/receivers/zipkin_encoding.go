package receivers

import (
	"encoding/json"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/zipkin/zipkinv1"
	"github.com/open-telemetry/opentelemetry-collector-contrib/pkg/translator/zipkin/zipkinv2"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry/otlpjson"
)

type spanEncoding = recordEncoding[ptrace.Traces]

func newZipkinThrift() spanEncoding {
	return spanEncoding{estimateBinaryThrift(thrift.LIST), zipkinv1.NewThriftTracesUnmarshaler().UnmarshalTraces}
}

func newZipkinProto(isDebug, parsesTags bool) spanEncoding {
	library := zipkinv2.NewProtobufTracesUnmarshaler(isDebug, parsesTags)
	return spanEncoding{zipkinSpans.Estimate, skipInvalid(wire.NewPruner(1), library.UnmarshalTraces)}
}

// newZipkinJSON returns the encoding for either version. The library panics for an element that is null.
func newZipkinJSON(library ptrace.Unmarshaler) spanEncoding {
	decode := skipInvalid(pruneJSONList, func(text []byte) (ptrace.Traces, error) {
		if data, err := library.UnmarshalTraces(text); err == nil {
			return data, nil
		}
		return library.UnmarshalTraces(quoteTags(text))
	})
	return spanEncoding{estimateZipkinJSON, func(text []byte) (ptrace.Traces, error) { return decode(otlpjson.RemoveNulls(text)) }}
}

// quoteTags turns the values of all tags into strings. Some clients write numbers and booleans.
func quoteTags(text []byte) []byte {
	var spans []map[string]json.RawMessage
	if json.Unmarshal(text, &spans) != nil {
		return text
	}

	for _, span := range spans {
		var tags map[string]json.RawMessage
		if json.Unmarshal(span["tags"], &tags) != nil {
			continue
		}

		for name, value := range tags {
			if value[0] != '"' {
				tags[name], _ = json.Marshal(string(value))
			}
		}
		span["tags"], _ = json.Marshal(tags)
	}

	text, _ = json.Marshal(spans) // all values are valid JSON
	return text
}
