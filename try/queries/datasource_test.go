package queries

import (
	"testing"
	"time"
)

func TestQueryHasIntervalOfItsDataSource(t *testing.T) {
	const sources = `datasources:
- {type: prometheus, name: Plain, uid: p}
- {type: prometheus, name: Main, uid: m, isDefault: true, jsonData: {timeInterval: 30s}}
- {type: prometheus, name: Slow, uid: s, jsonData: {timeInterval: 1m}}
- {type: influxdb, name: Fast, jsonData: {timeInterval: 1s}}
---
`
	f := func(document string, want time.Duration) {
		t.Helper()
		if got := newSet(t, sources+document).Files[0].queries[0].uses[0].sourceInterval; got != want {
			t.Errorf("%s: got %s, want %s", document, got, want)
		}
	}
	f(`{targets: [{expr: up}]}`, 30*time.Second)
	f(`{datasource: Slow, targets: [{expr: up}]}`, time.Minute)
	f(`{datasource: Slow, panels: [{targets: [{expr: up}]}]}`, 30*time.Second)
	f(`{datasource: {uid: "-- Mixed --"}, targets: [{datasource: {uid: s}, expr: up}]}`, time.Minute)
	f(`{datasource: {uid: m}, targets: [{datasource: {uid: s}, expr: up}]}`, 30*time.Second)
	f(`{datasource: {uid: "${d}"}, targets: [{expr: up}]}`, 15*time.Second)
	f(`{datasource: {uid: other}, targets: [{expr: up}]}`, 0)
	f(`{title: A, data: [{datasourceUid: s, model: {expr: up}}]}`, time.Minute)
	f(`{query: {kind: DataQuery, datasource: {name: s}, spec: {expr: up}}}`, time.Minute)
}
