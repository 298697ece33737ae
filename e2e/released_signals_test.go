package e2e

import (
	"fmt"
	"strings"
	"time"
)

// A storedItem is a sample, a line or an OTLP item. Its content follows from these fields.
type storedItem struct {
	tenant string
	source string // names the series, the stream or the service instance
	second int    // for storageTime
}

// listItems returns an item of the source for each of the seconds and tenants.
func listItems(tenants []string, source string, seconds ...int) (items []storedItem) {
	for _, second := range seconds {
		for _, tenant := range tenants {
			items = append(items, storedItem{tenant, source, second})
		}
	}
	return items
}

// A storedSignal is a pipeline that keeps the tenants of its senders. It lets the signals share the
// write functions of their cases.
type storedSignal struct {
	input, output string // configurations

	pushItem     func(*storageFixture, storedItem)
	describeItem func(storedItem) deliveries
}

// configure gives the pipeline to divvy.
func (g storedSignal) configure(s *storageFixture) { s.configure(g.input + g.output) }

// push sends each item to divvy in a request of its own.
func (g storedSignal) push(s *storageFixture, items ...storedItem) {
	s.t.Helper()
	for _, item := range items {
		g.pushItem(s, item)
	}
}

// pushLater returns a sendNew function for the items.
func (g storedSignal) pushLater(items []storedItem) func(*storageFixture) {
	return func(s *storageFixture) { g.push(s, items...) }
}

// deliver pushes the items, and waits until the backend has accepted them.
func (g storedSignal) deliver(s *storageFixture, items ...storedItem) {
	s.t.Helper()
	before := s.backend.listDeliveries().countItems()
	g.push(s, items...)
	s.waitForItems(before + g.describe(items).countItems())
}

// describe returns the deliveries of the items.
func (g storedSignal) describe(lists ...[]storedItem) deliveries {
	var parts []deliveries
	for _, items := range lists {
		for _, item := range items {
			parts = append(parts, g.describeItem(item))
		}
	}
	return joinDeliveries(parts...)
}

// sampleSignal sends each sample with both versions of remote write.
var sampleSignal = storedSignal{
	input: `
prometheus.receive_http "in" {
  http {
    listen_address = sys.env("HOST")
    listen_port    = 23500
  }
  keep_tenant = true
  forward_to  = [prometheus.remote_write.out.receiver]
}
`,
	output: remoteWriteConfig,
	pushItem: func(s *storageFixture, item storedItem) {
		s.pushTenantSeries(item.tenant, newStoredSeries(item.source, item.second))
	},
	describeItem: func(item storedItem) deliveries {
		sample := fmt.Sprintf("%d.5 @%d", item.second, storageTime(item.second).UnixMilli())
		all := deliveries{}
		for _, version := range []string{"v1", "v2"} {
			key := fmt.Sprintf("%s /write/%s {__name__=%q}", item.tenant, version, item.source)
			all[strings.TrimSpace(key)] = []string{sample}
		}
		return all
	},
}

var lineSignal = storedSignal{
	input:  lokiAPIConfig,
	output: lokiWriteConfig("out"),
	pushItem: func(s *storageFixture, item storedItem) {
		s.pushLine(item.tenant, item.source, item.second, "line of "+item.tenant)
	},
	describeItem: func(item storedItem) deliveries {
		key := fmt.Sprintf("%s {app=%q}", item.tenant, item.source)
		at := storageTime(item.second).Format(time.RFC3339Nano)
		line := fmt.Sprintf("%s line of %s [trace_id=t%d]", at, item.tenant, item.second)
		return deliveries{strings.TrimSpace(key): {line}}
	},
}

var (
	otlpSignal  = newOTLPSignal("traces", "metrics", "logs")
	pointSignal = newOTLPSignal("metrics")
)

// newOTLPSignal returns a storedSignal that sends each item in all the given signals of OTLP.
func newOTLPSignal(signals ...string) storedSignal {
	return storedSignal{
		input:  otlpReceiverConfig("otelcol.exporter.otlphttp.out", signals...),
		output: otlpExporterConfig("out", 1),
		pushItem: func(s *storageFixture, item storedItem) {
			for _, signal := range signals {
				s.pushOTLP(signal, item.tenant, formatOTLPItem(signal, item))
			}
		},
		describeItem: func(item storedItem) deliveries {
			all := deliveries{}
			for _, signal := range signals {
				key := strings.TrimSpace(signal+" "+item.tenant) + " from " + item.source
				all[key] = []string{formatOTLPItem(signal, item)}
			}
			return all
		},
	}
}

// formatOTLPItem returns a resource with one item. The points of a source and tenant form one series.
func formatOTLPItem(signal string, item storedItem) string {
	scopes := map[string]string{
		"traces": `"scopeSpans": [{"scope": {}, "spans": [{"name": %q, "startTimeUnixNano": "%d", "status": {},
			"traceId": "0102030405060708090a0b0c0d0e0f10", "spanId": "0102030405060708"}]}]`,
		"metrics": `"scopeMetrics": [{"scope": {}, "metrics": [{"name": %q,
			"gauge": {"dataPoints": [{"timeUnixNano": "%d", "asDouble": 1.5}]}}]}]`,
		"logs": `"scopeLogs": [{"scope": {}, "logRecords": [{"body": {"stringValue": %q}, "timeUnixNano": "%d"}]}]`,
	}

	scope := fmt.Sprintf(scopes[signal], "item of "+item.tenant, storageTime(item.second).UnixNano())
	instance := fmt.Sprintf(`{"key": "service.instance.id", "value": {"stringValue": %q}}`, item.source)
	return normalizeJSON(fmt.Sprintf(`{"resource": {"attributes": [%s]}, %s}`, instance, scope))
}
