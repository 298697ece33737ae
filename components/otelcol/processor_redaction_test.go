package otelcol

import (
	"fmt"
	"strings"
	"testing"
)

func TestRedactionMasksNestedValuesAndKeepsTheirStructure(t *testing.T) {
	const card = "4111111111111111"
	list := func(v string) string { return `{"arrayValue":{"values":[` + v + `,{"intValue":"7"}]}}` }
	object := func(key, v string) string {
		return `{"kvlistValue":{"values":[{"key":"` + key + `","value":` + v + `}]}}`
	}
	const text, number, masked = `{"stringValue":"` + card + `"}`, `{"intValue":"` + card + `"}`, `{"stringValue":"****"}`
	attributes := func(v string) string { return `[{"key":"a","value":` + v + `}]` }

	b := newBackend(t)
	config := b.buildConfig("processor.redaction", "", `otelcol.processor.redaction "x" {
		allowed_keys = ["a"]; ignored_keys = ["id"]; blocked_values = ["4[0-9]{15}"]; blocked_key_patterns = ["password"]; summary = "debug"
		output { metrics = OUT; logs = OUT; traces = OUT } }`)
	startNode(t, t.TempDir(), strings.Replace(config, "traces  =", "logs = [otelcol.processor.redaction.x.input]\ntraces =", 1))

	// f sends a request with one value in place of @, and a name by which it is recognised in place of #.
	sent := 0
	f := func(signal, request, value, want string) {
		t.Helper()
		sent++
		name := fmt.Sprintf("item-%d-", sent)
		postJSON(t, b.in, signal, strings.NewReplacer("@", value, "#", name).Replace(request))
		b.awaitTexts(name)

		for _, got := range b.list() {
			isRight := strings.Contains(got, want) && strings.Count(got, card) == strings.Count(want, card)
			if strings.Contains(got, name) && !isRight {
				t.Errorf("got %s; want %s", got, want)
			}
		}
	}

	const record = `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"eventName":"#","attributes":@}]}]}]}`
	f("logs", record, attributes(number), masked)
	f("logs", record, attributes(`{"doubleValue":`+card+`}`), masked)
	f("logs", record, attributes(list(object("k", number))), list(object("k", masked)))
	f("logs", record, attributes(object("password", `{"stringValue":"x"}`)), object("password", masked))
	f("logs", record, attributes(object("id", text)), object("id", text))
	f("logs", record, `[{"key":"id","value":`+number+`}]`, number)
	f("logs", record, attributes(list(text)), `{"key":"redaction.masked.count","value":{"intValue":"1"}},`+attributeJSON("redaction.masked.keys", "a"))
	f("logs", `{"resourceLogs":[{"scopeLogs":[{"logRecords":[{"eventName":"#","body":@}]}]}]}`, list(object("a", number)), list(object("a", masked)))

	const scope = `"scope":{"attributes":@},`
	points := func(kind string) string {
		return `{"name":"#","` + kind + `":{"dataPoints":[{"attributes":@,"exemplars":[{"filteredAttributes":@}]}]}}`
	}
	for signal, request := range map[string]string{
		"logs":    `{"resourceLogs":[{"resource":{"attributes":@},"scopeLogs":[{` + scope + `"logRecords":[{"eventName":"#"}]}]}]}`,
		"traces":  `{"resourceSpans":[{"resource":{"attributes":@},"scopeSpans":[{` + scope + `"spans":[{"name":"#","attributes":@,"events":[{"attributes":@}],"links":[{"attributes":@}]}]}]}]}`,
		"metrics": `{"resourceMetrics":[{"resource":{"attributes":@},"scopeMetrics":[{` + scope + `"metrics":[` + points("gauge") + "," + points("sum") + "," + points("histogram") + "," + points("exponentialHistogram") + "," + points("summary") + `]}]}]}`,
	} {
		f(signal, request, attributes(list(text)), list(masked))
		f(signal, request, attributes(text), masked)
	}
}
