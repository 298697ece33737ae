package otlpjson

import (
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/plog"
)

func TestErrorDoesNotQuoteTheRequest(t *testing.T) {
	for _, record := range []string{`hunter2`, `{"timeUnixNano":"hunter2"}`, `{"traceId":"hunter2"}`, `{"severityNumber":"hunter2"}`} {
		request := `{"resourceLogs":[{"scopeLogs":[{"logRecords":[` + record + `]}]}]}`
		_, err := Decode([]byte(request), new(plog.JSONUnmarshaler).UnmarshalLogs)
		if err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v", record, err)
		}
	}
}
