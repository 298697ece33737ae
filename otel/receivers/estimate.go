package receivers

import (
	"bytes"
	"context"
	"fmt"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/divvy-collector/divvy/base/decodesize"
)

// Estimated memory per element, for the sender's model and pdata together.
const (
	spanBytes      = 1024
	attributeBytes = 256
	structBytes    = 512 // of Thrift, on average
	jsonFactor     = 4   // relative to the JSON of OTLP, which is decoded directly
)

// The requests of Zipkin and Jaeger in protobuf.
var zipkinSpans, jaegerRequest = describeRequests()

func describeRequests() (zipkin, jaeger *decodesize.Message) {
	type (
		message = decodesize.Message
		field   = decodesize.Field
	)
	attribute := field{Bytes: attributeBytes}

	zipkinSpan := &message{8: {Bytes: spanBytes}, 9: {Bytes: spanBytes}, 10: attribute, 11: attribute}
	zipkin = &message{1: {Bytes: spanBytes, Inner: zipkinSpan}}

	tagged := field{Bytes: attributeBytes, Inner: &message{2: attribute}} // a process, or a log
	span := &message{4: attribute, 8: attribute, 9: tagged, 10: tagged, 12: attribute}
	jaeger = &message{1: {Inner: &message{1: {Bytes: spanBytes, Inner: span}, 2: tagged}}}
	return zipkin, jaeger
}

// estimateZipkinJSON is like decodesize.EstimateJSON for Zipkin's spans.
func estimateZipkinJSON(text []byte) (int, error) {
	bytes, err := decodesize.EstimateJSON(text)
	return jsonFactor * bytes, err
}

// A thriftCounter counts the structs that thrift.Skip passes.
type thriftCounter struct {
	thrift.TProtocol
	structs int
}

func (c *thriftCounter) ReadStructBegin(ctx context.Context) (string, error) {
	c.structs++
	return c.TProtocol.ReadStructBegin(ctx)
}

// ReadListBegin accepts only lists of structs. The schemas have no others, and their decoders
// ignore the announced type, so they would read bytes that Skip has not examined.
func (c *thriftCounter) ReadListBegin(ctx context.Context) (thrift.TType, int, error) {
	element, size, err := c.TProtocol.ReadListBegin(ctx)
	if err == nil && size > 0 && element != thrift.STRUCT {
		err = fmt.Errorf("a list has elements of the type %s, not structs", element)
	}
	return element, size, err
}

// estimateThrift returns the decoded size of the next value. It verifies the declared length of
// each list.
func estimateThrift(in thrift.TProtocol, value thrift.TType) (int, error) {
	counter := &thriftCounter{TProtocol: in}
	err := thrift.Skip(context.Background(), counter, value, thrift.DEFAULT_RECURSION_DEPTH)
	return counter.structs * structBytes, err
}

var (
	binaryThrift  = thrift.NewTBinaryProtocolFactoryConf(nil)
	compactThrift = thrift.NewTCompactProtocolFactoryConf(nil)
)

func newThriftReader(protocol thrift.TProtocolFactory, data []byte) thrift.TProtocol {
	return protocol.GetProtocol(&thrift.TMemoryBuffer{Buffer: bytes.NewBuffer(data)})
}

// estimateBinaryThrift returns the estimate for a body that is one value.
func estimateBinaryThrift(value thrift.TType) func([]byte) (int, error) {
	return func(body []byte) (int, error) { return estimateThrift(newThriftReader(binaryThrift, body), value) }
}
