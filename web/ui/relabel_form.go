package ui

import (
	"slices"

	"github.com/divvy-collector/divvy/try/rules"
)

// A ruleLanguage is a tab of the Try rules page.
type ruleLanguage struct {
	ID, Name string
	example  rules.Snippet
}

// The IDs of the languages.
const (
	languageRules  = "rules"
	languageStages = "stages"
	languageOTTL   = "ottl"
)

// ruleLanguages lists the tabs. The first is the default.
var ruleLanguages = []ruleLanguage{
	{languageRules, "Relabelling rules", rules.Snippet{
		Labels: `up{job="api", instance="10.0.0.7:8080", pod_uid="5f2c"}`,
		Rules: `rule {
  source_labels = ["instance"]
  regex         = "(.*):[0-9]+"
  target_label  = "host"
}

rule {
  action = "labeldrop"
  regex  = "pod_uid"
}`,
	}},
	{languageStages, "Log stages", rules.Snippet{
		Labels: `{job="shop"}`,
		Input:  `{"level":"error","msg":"payment failed"}`,
		Rules: `stage.json {
  expressions = {level = "", msg = ""}
}

stage.labels {
  values = {level = ""}
}

stage.output {
  source = "msg"
}`,
	}},
	{languageOTTL, "OTTL", rules.Snippet{
		Input: exampleSpan,
		Rules: `set(span.attributes["team"], "shop")` + "\n" + `replace_pattern(span.name, "[0-9]+", "{id}")`,
	}},
}

// Examples of OTLP for each signal.
const (
	exampleSpan = `{"resourceSpans": [{"scopeSpans": [{"spans": [
  {"name": "GET /orders/42"}
]}]}]}`
	exampleRecord = `{"resourceLogs": [{"scopeLogs": [{"logRecords": [
  {"severityText": "ERROR", "body": {"stringValue": "payment failed"}}
]}]}]}`
	exampleMetric = `{"resourceMetrics": [{"scopeMetrics": [{"metrics": [
  {"name": "queue_length", "gauge": {"dataPoints": [{"asInt": "3"}]}}
]}]}]}`
)

// findLanguage returns the language with an ID, or else the default.
func findLanguage(id string) ruleLanguage {
	i := slices.IndexFunc(ruleLanguages, func(l ruleLanguage) bool { return l.ID == id })
	return ruleLanguages[max(i, 0)]
}

// detectLanguage returns the ID of the language that text is written in, or chosen if the text does
// not show it.
func detectLanguage(text, chosen string) string {
	switch rules.FindKind(text) {
	case "":
		return findLanguage(chosen).ID
	case "loki.process":
		return languageStages
	}
	return languageOTTL
}
