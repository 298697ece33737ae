package receivers

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/pmetric/pmetricotlp"

	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry/otlpjson"
)

func TestResponseInProtobufCountsTheSkippedPoints(t *testing.T) {
	data := pmetric.NewMetrics()
	for _, resource := range []string{"good", "BAD", "good"} {
		r := data.ResourceMetrics().AppendEmpty()
		r.Resource().Attributes().PutStr("a", resource)
		points := r.ScopeMetrics().AppendEmpty().Metrics().AppendEmpty().SetEmptyGauge().DataPoints()
		for _, point := range []string{"good", "BAD", "good"} {
			points.AppendEmpty().Attributes().PutStr("a", point)
		}
	}

	body, _ := new(pmetric.ProtoMarshaler).MarshalMetrics(data)
	data, err := skipInvalid(wire.Metrics.Prune, func(body []byte) (pmetric.Metrics, error) {
		if bytes.Contains(body, []byte("BAD")) {
			return pmetric.Metrics{}, errors.New("the cause")
		}
		return new(pmetric.ProtoUnmarshaler).UnmarshalMetrics(body)
	})(body)
	invalid, isPartial := errors.AsType[*otlpjson.PartialError](err)
	if !isPartial {
		t.Fatalf("got %v", err)
	}

	response := pmetricotlp.NewExportResponse()
	err = response.UnmarshalProto(encodeResponse(invalid))
	got := response.PartialSuccess()
	if err != nil || data.DataPointCount() != 4 || got.RejectedDataPoints() != 5 || !strings.HasSuffix(got.ErrorMessage(), "the cause") {
		t.Errorf("%d points are kept and %d rejected: %q, %v", data.DataPointCount(), got.RejectedDataPoints(), got.ErrorMessage(), err)
	}
}
