package wire

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/plog/plogotlp"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/base/decodesize"
	"github.com/divvy-collector/divvy/testkit/fuzztest"
)

// generateMessage returns a random message of the schema. With faults, one field in so many has
// any number and any scalar type, which also finds fields that the schema lacks.
func generateMessage(r *rand.Rand, t fieldType, depth, faults int) (b []byte) {
	hasData := false
	for _, number := range r.Perm(len(schema[t])) {
		field := schema[t][number]
		if faults > 0 && field != unknownField && r.IntN(faults) == 0 {
			number, field = 1+r.IntN(20), varint+fieldType(r.IntN(int(stringField)))
		}
		isData := t == metric && field > metric
		if field == unknownField || r.IntN(12) < depth || (isData && hasData && faults == 0) {
			continue
		}
		hasData = hasData || isData
		b = protowire.AppendTag(b, protowire.Number(number), protowire.Type(field.wireType()))
		switch sizes := [...]int{fixed32: 4, fixed64: 8, packedVarints: 3, packedFixed64: 24, bytesField: 5, traceID: 16, spanID: 8}; {
		case field == varint:
			b = protowire.AppendVarint(b, r.Uint64()>>r.IntN(64))
		case field <= fixed64:
			b = append(b, make([]byte, sizes[field])...)
		case field < stringField:
			b = protowire.AppendBytes(b, bytes.Repeat([]byte{1}, sizes[field]))
		case field == stringField:
			b = protowire.AppendString(b, []string{"", "a", "ä", "http.request.method", strings.Repeat("x", 130)}[r.IntN(5)])
		default:
			b = protowire.AppendBytes(b, generateMessage(r, field, depth+1, faults))
		}
	}
	return b
}

// checkValidation compares the promises of Validate with the decoder, and returns its verdict.
func checkValidation(t *testing.T, s Signal, body []byte) bool {
	r, size, ok := Validate(s, body)
	if !ok {
		return false
	}
	items, sizes, err := decodeItems(s, body)
	estimate, _ := sizes.Estimate(body)
	if err != nil || r.Items != items || r.CountItems() != items || size < estimate || !bytes.Equal(r.RepairUTF8().Body, body) {
		t.Fatalf("%s %q: %d items in %d bytes; decoded: %d items in %d bytes, %v", s, body, r.Items, size, items, estimate, err)
	}
	return true
}

func decodeItems(s Signal, body []byte) (int, *decodesize.Message, error) {
	switch s {
	case Metrics:
		d := pmetricotlp.NewExportRequest()
		err := d.UnmarshalProto(body)
		return d.Metrics().DataPointCount(), decodesize.OTLPMetrics, err
	case Logs:
		d := plogotlp.NewExportRequest()
		err := d.UnmarshalProto(body)
		return d.Logs().LogRecordCount(), decodesize.OTLPLogs, err
	}
	d := ptraceotlp.NewExportRequest()
	err := d.UnmarshalProto(body)
	return d.Traces().SpanCount(), decodesize.OTLPTraces, err
}

func TestValidatedRequestsDecode(t *testing.T) {
	for seed := range uint64(6000) {
		r, s := rand.New(rand.NewPCG(seed, 1)), Signals[seed%3]
		body := generateMessage(r, s.findRoot(), 0, 0)
		if !checkValidation(t, s, body) {
			t.Fatalf("seed %d: a valid request is not recognised", seed)
		}
		body[r.IntN(len(body))] ^= 1 << r.IntN(8)
		checkValidation(t, s, body)
		checkValidation(t, s, generateMessage(r, s.findRoot(), 0, 30))
	}
}

func encodeServices(names ...string) []byte {
	d := ptrace.NewTraces()
	for i, name := range names {
		r := d.ResourceSpans().AppendEmpty()
		r.Resource().Attributes().PutInt("pid", 4711)
		r.Resource().Attributes().PutStr("service.name", name)
		for range i + 1 {
			r.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		}
	}
	body, _ := new(ptrace.ProtoMarshaler).MarshalTraces(d)
	return body
}

func TestNoDamagedAttributeIsValidated(t *testing.T) {
	body := encodeServices("checkout")
	for i, original := range body {
		for value := range 256 {
			body[i] = byte(value)
			checkValidation(t, Traces, body)
		}
		body[i] = original
	}
}

func TestItemsAreCountedByService(t *testing.T) {
	r, _, _ := Validate(Traces, encodeServices("a", "b"))
	got := ""
	for service, part := range r.ByService() {
		got += fmt.Sprint(service, part.Items)
	}
	if got != "a1b2" {
		t.Errorf("got %s", got)
	}
}

func FuzzValidate(f *testing.F) {
	for seed := range uint64(12) {
		f.Add(generateMessage(rand.New(rand.NewPCG(seed, 1)), Signals[seed%3].findRoot(), 0, 0))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, s := range Signals {
			fuzztest.CheckCost(t, len(body), func() { checkValidation(t, s, body) })
		}
	})
}
