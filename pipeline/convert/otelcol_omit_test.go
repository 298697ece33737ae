package convert_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/components"
	"github.com/divvy-collector/divvy/pipeline/convert"
)

const omissionComponents = `receivers: {zipkin: , otlp: {protocols: {http: }}, absent: }
processors: {absent: , batch: , filter: {traces: {spna: [a]}}}
connectors: {forward: , forward/2: , count: , forward/unused: }
exporters: {debug: , absent: }
service:
  pipelines:
`

var (
	componentHeader = regexp.MustCompile(`(?m)^otelcol\.((?:receiver|processor|connector|exporter)\.\S+) "`)
	missingRemedy   = regexp.MustCompile(`; remove it, or keep it in a Collector that exchanges OTLP with divvy`)
)

func TestPipelinesThatCannotRunAreLeftOut(t *testing.T) {
	kinds := components.All()
	f := func(pipelines []string, want ...string) {
		t.Helper()
		from := convert.Source{Text: []byte(omissionComponents + "    " + strings.Join(pipelines, "\n    "))}
		r, err := convert.Collector(from, kinds)
		for tries := 0; err == nil && len(r.ArgumentErrors) > 0 && tries < 5; tries++ {
			from.Omit(r.ArgumentErrors)
			r, err = convert.Collector(from, kinds)
		}

		var types []string
		for _, m := range componentHeader.FindAllStringSubmatch(string(r.Text), -1) {
			types = append(types, m[1])
		}
		got := []string{strings.Join(types, " ")}
		for _, n := range r.Notes {
			got = append(got, missingRemedy.ReplaceAllString(n.String(), ""))
		}
		if err != nil {
			got[0], _, _ = strings.Cut(err.Error(), ";")
		}

		if len(r.ArgumentErrors) > 0 || strings.Join(got, "\n") != strings.Join(want, "\n") {
			t.Errorf("%q: %v\ngot:\n%s\nwant:\n%s", pipelines, r.ArgumentErrors, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
	const traces = "traces: {receivers: [zipkin], exporters: [debug]}"
	const onlyTraces = "receiver.zipkin exporter.debug"

	f([]string{traces, "logs: {receivers: [otlp], processors: [absent], exporters: [absent]}"}, onlyTraces,
		"line 8: the pipeline logs is left out: none of its exporters remains",
		"line 8: divvy has no processor absent; left out: absent",
		"line 8: divvy has no exporter absent; left out: absent")
	f([]string{traces, "logs: {receivers: [otlp]}"}, onlyTraces,
		"line 8: the pipeline logs is left out: the pipeline logs has no exporters")
	f([]string{traces, "profiles/a: {receivers: [absent], exporters: [count]}", "metrics: {receivers: [count], exporters: [debug]}"},
		onlyTraces,
		"line 8: the pipeline profiles/a is left out: divvy does not support OTLP profiles",
		"line 9: the pipeline metrics is left out: none of its receivers remains",
		"line 9: no pipeline remains on the other side of the connector; left out: count")

	// The loss of an exporter propagates backwards, and only within the signal of a forward connector.
	f([]string{
		"traces: {receivers: [zipkin], exporters: [forward]}",
		"traces/2: {receivers: [forward], exporters: [debug]}",
		"logs: {receivers: [otlp], exporters: [forward, debug]}",
		"logs/2: {receivers: [forward], exporters: [forward/2]}",
		"logs/3: {receivers: [forward/2], exporters: [absent]}",
	}, "receiver.zipkin exporter.debug receiver.otlp",
		"line 9: no pipeline remains on the other side of the connector; the pipeline logs runs without forward",
		"line 10: the pipeline logs/2 is left out: none of its exporters remains",
		"line 10: no pipeline remains on the other side of the connector; left out: forward/2",
		"line 11: the pipeline logs/3 is left out: none of its exporters remains",
		"line 11: divvy has no exporter absent; left out: absent")
	f([]string{traces, "logs: {receivers: [otlp], exporters: [forward/unused]}"}, onlyTraces,
		"line 3: the connector forward/unused must be the receiver of a pipeline for logs that does not lead back to it; "+
			"left out: forward/unused",
		"line 8: the pipeline logs is left out: none of its exporters remains",
		"line 8: the component is invalid; left out: forward/unused")

	f([]string{"traces: {receivers: [zipkin], processors: [absent], exporters: [debug, debug]}"}, onlyTraces,
		"line 7: divvy has no processor absent; the pipeline traces runs without the processor absent, "+
			"and exports the data that this processor should drop, redact or change",
		"line 7: the pipeline traces lists debug twice; left out: the repetition")
	f([]string{"traces: {receivers: [zipkin], processors: [filter], exporters: [debug]}"},
		"receiver.zipkin processor.filter exporter.debug",
		`line 2: unknown setting "spna"; did you mean "span"?; left out: traces; `+
			"the processor filter may now pass data that it should drop, redact or change")

	f([]string{"logs: {receivers: [absent], exporters: [debug]}"}, "7:5: every pipeline is left out, so nothing would run")
	f([]string{"profiles: {receivers: [otlp], exporters: [debug]}"}, "7:5: every pipeline is left out, so nothing would run")
}
