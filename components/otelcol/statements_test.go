package otelcol

import (
	"fmt"
	"testing"
)

func TestStatementsKeepTheirMeaning(t *testing.T) {
	f := func(context, statement, want string) {
		t.Run(context+" "+statement, func(t *testing.T) {
			group := fmt.Sprintf("statements = [%q]", statement)
			if context != "" {
				group += fmt.Sprintf("; context = %q", context)
			}

			b := newBackend(t)
			startNode(t, t.TempDir(), b.buildConfig("processor.transform", "",
				`otelcol.processor.transform "x" { error_mode = "propagate"; trace_statements { `+group+` }; output { traces = OUT } }`))
			postJSON(t, b.in, "traces", checkoutTrace)
			b.awaitTexts(want)
		})
	}

	host := attributeJSON("host.id", "h1")
	f("span", `set(resource.attributes["host.id"], attributes["absent"])`, host)
	f("resource", `set(attributes["host.id"], attributes["absent"])`, host)
	f("scope", `set(resource.attributes["host.id"], attributes["absent"]) where name == "a" or true`, host)
	f("", `set(resource.attributes["host.id"], resource.attributes["absent"])`, host)
	f("", `set(resource.attributes["copy"], resource.attributes["host.id"])`, attributeJSON("copy", "h1"))
	f("span", `set(resource.attributes["host.id"], Int(name))`, host)
	f("span", `set(attributes["n"], Int(attributes["card"]))`, `{"key":"n","value":{"intValue":"4111"}}`)
	f("resource", `set(attributes["text"], Base64Decode("aGk="))`, attributeJSON("text", "hi"))

	const hourAfterEpoch = `{"key":"t","value":{"intValue":"3600"}}`
	f("span", `set(attributes["t"], UnixSeconds(Time("1970-01-01 04:00 GMT+3", "%Y-%m-%d %H:%M %Z")))`, hourAfterEpoch)
	f("span", `set(attributes["t"], UnixSeconds(Time("1970-01-01 04:00 +0300 GMT+3", "%Y-%m-%d %H:%M %z %Z")))`, hourAfterEpoch)
	f("resource", `set(attributes["t"], UnixSeconds(Time(format = "%Y-%m-%d %H:%M %Z", time = "1969-12-31 20:00 GMT-5")))`, hourAfterEpoch)
	f("scope", `set(attributes["t"], UnixSeconds(Time("1970-01-01 04:00 GMT+3", "%Y-%m-%d %H:%M %Z")))`, hourAfterEpoch)
	f("", `set(resource.attributes["t"], UnixSeconds(Time("1970-01-01 02:00 CET", "%Y-%m-%d %H:%M %Z")))`, hourAfterEpoch)
	f("span", `set(attributes["t"], UnixSeconds(Time("1969-12-31 17:00 PST", "%Y-%m-%d %H:%M %Z", "America/Los_Angeles")))`, hourAfterEpoch)
}

func TestConditionsKeepTheirMeaning(t *testing.T) {
	f := func(kind, arguments, want string) {
		t.Run(kind, func(t *testing.T) {
			b := newBackend(t)
			startNode(t, t.TempDir(), b.buildConfig(kind, "", fmt.Sprintf(`otelcol.%s "x" { %s; output { metrics = OUT; traces = OUT } }`, kind, arguments)))
			postJSON(t, b.in, "traces", checkoutTrace)
			b.awaitTexts(want)
		})
	}

	const isPay = `["name == Base64Decode(\"cGF5\")"]`
	f("processor.filter", `error_mode = "propagate"; traces { span = ["Int(name) == nil and name == Base64Decode(\"cGF5\")"] }`,
		`"spans":[{"traceId":"01020304050607080102030405060708","name":"check out"`)
	f("connector.count", `spans { name = "paid"; conditions = `+isPay+` }`, `"name":"paid"`)
	f("connector.count", fmt.Sprintf(`spans { name = "timely"; conditions = [%q] }`,
		`Time("1970-01-01 04:00 GMT+3", "%Y-%m-%d %H:%M %Z") == Unix(3600)`), `"name":"timely"`)
	f("processor.tail_sampling", `decision_wait = "10ms"; policy { name = "a"; type = "ottl_condition"; ottl_condition { span = `+isPay+` } }`,
		`"name":"check out"`)
}
