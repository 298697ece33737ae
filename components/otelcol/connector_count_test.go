package otelcol

import (
	"fmt"
	"path/filepath"
	"testing"
)

func TestCountAppliesConditionsAndAttributes(t *testing.T) {
	address, name := reserveAddrs(t, 1)[0], filepath.Join(t.TempDir(), "out")
	startNode(t, t.TempDir(), receiveFor(address, "connector.count", "logs", "traces")+fmt.Sprintf(`
		otelcol.exporter.file "a" { path = %q }
		otelcol.connector.count "a" {
			logs {
				name       = "failures"
				conditions = ["body == \"failed\""]
				attributes {
					key           = "env"
					default_value = "none"
				}
			}
			output { metrics = [otelcol.exporter.file.a.input] }
		}`, name))
	const failed = `{"body": {"stringValue": "failed"}}`
	postJSON(t, address, "logs", `{"resourceLogs": [{"scopeLogs": [{"logRecords": [{}, `+failed+`, `+failed+`]}]}]}`)
	sendItem(t, address, "traces", "a span")
	awaitFile(t, name, `"failures".*"none".*"asInt":"2".*\n.*"trace.span.count".*"asInt":"1"`)
}
