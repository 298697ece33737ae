package e2e

import (
	"fmt"
	"strings"
)

// otlpCases has the queues of the otelcol components and otelcol.storage.file.
var otlpCases = []storageCase{
	{
		name: "otlp-queues", static: true, rollback: true,
		write: writeOTLPQueues,
		files: []string{
			"*.out/traces/cursor", "*.out/otlp/cursor", "*.out/logs/cursor",
			"*.out/traces-*/*.log", "*.out/metrics-*/*.log", "*.out/logs-*/*.log",
		},
		prepare: useConfig(otlpQueueConfig),
		want: deliveries{
			"traces":       {spanJSON("first"), spanJSON("second")},
			"metrics":      {metricJSON("first"), metricJSON("second")},
			"logs":         {logJSON("first"), logJSON("second")},
			"traces shop":  {spanJSON("first of shop"), spanJSON("second of shop")},
			"metrics shop": {metricJSON("first of shop"), metricJSON("second of shop")},
			"logs shop":    {logJSON("first of shop"), logJSON("second of shop")},
			"traces bank":  {spanJSON("first of bank")},
		},
	},
	{
		name: "otlp-open-batch", static: true,
		write:   writeOTLPBatch,
		files:   []string{"*.out/traces/*.log"},
		prepare: useConfig(otlpBatchConfig),
		want:    deliveries{"traces": {spanJSON("first"), spanJSON("second"), spanJSON("third")}},
	},
	{
		name: "otlp-failing", until: release040, upgrade: true, // its records expire after 24 hours
		write:   writeOTLPFailing,
		files:   []string{"*.out/failing/*.log"},
		prepare: useConfig(otlpQueueConfig),
		want:    deliveries{"traces shop": {spanJSON("stuck")}, "metrics": {metricJSON("stuck")}, "logs": {logJSON("stuck")}},
	},
	{
		name: "otlp-quarantine", since: release050, upgrade: true, rollback: true,
		write:    writeOTLPFailing,
		backlogs: []string{"*.out/*.tenants/traces-*retry*"},
		prepare:  useConfig(otlpQueueConfig),
		want:     deliveries{"traces shop": {spanJSON("stuck")}, "metrics": {metricJSON("stuck")}, "logs": {logJSON("stuck")}},
	},
	{
		// The name of a member's queue contains its address. With the data in testdata the
		// member has left, and with the data of an upgrade it is still there.
		name: "otlp-load-balancer", static: true, upgrade: true,
		write:   writeBalancerQueue,
		files:   []string{"otelcol.exporter.loadbalancing.out/*/traces/cursor"},
		prepare: useConfig(otlpBalancerConfig),
		want:    deliveries{"traces": {spanJSON("first"), spanJSON("second")}},
	},
	{
		name: "tail-sampler", static: true, rollback: true,
		write:   writeSamplerQueue,
		files:   []string{"otelcol.processor.tail_sampling.all/*.log", "otelcol.processor.tail_sampling.all/cursor"},
		prepare: useConfig(samplerConfig("out", "1s")),
		want:    deliveries{"traces": {spanJSON("first"), spanJSON("second")}},
	},
	{
		name: "otel-file-storage", static: true, rollback: true,
		write: func(s *storageFixture) {
			configureFilelog(s, "before", "acknowledged\n")
			s.start()
			s.waitForItems(1)
			s.stop()
		},
		files:   []string{"otelcol.storage.file.positions/*"},
		prepare: func(s *storageFixture) { configureFilelog(s, "out", "acknowledged\nnew\n") },
		want: deliveries{"logs": {normalizeJSON(`{"resource": {}, "scopeLogs": [{"scope": {}, "logRecords": [{
			"body": {"stringValue": "new"},
			"attributes": [{"key": "log.file.name", "value": {"stringValue": "app.log"}}]
		}]}]}`)}},
	},
}

const storedResource = `"resource": {"attributes": [{"key": "service.name", "value": {"stringValue": "cart"}}]}`

// spanJSON returns a resource with one span.
func spanJSON(name string) string {
	return normalizeJSON(fmt.Sprintf(`{%s, "scopeSpans": [{"scope": {"name": "web"}, "spans": [{
		"traceId": "0102030405060708090a0b0c0d0e0f10", "spanId": "0102030405060708", "name": %q, "kind": 2,
		"startTimeUnixNano": "1767225600000000001", "endTimeUnixNano": "1767225600000000002",
		"attributes": [{"key": "items", "value": {"intValue": "3"}}], "status": {"code": 2}
	}]}]}`, storedResource, name))
}

// metricJSON returns a resource with one data point.
func metricJSON(name string) string {
	return normalizeJSON(fmt.Sprintf(`{%s, "scopeMetrics": [{"scope": {"name": "web"}, "metrics": [{
		"name": %q, "unit": "s", "gauge": {"dataPoints": [{"timeUnixNano": "1767225600000000001", "asDouble": 1.5}]}
	}]}]}`, storedResource, name))
}

// logJSON returns a resource with one log record.
func logJSON(body string) string {
	return normalizeJSON(fmt.Sprintf(`{%s, "scopeLogs": [{"scope": {"name": "web"}, "logRecords": [{
		"timeUnixNano": "1767225600000000001", "severityNumber": 9, "body": {"stringValue": %q}
	}]}]}`, storedResource, body))
}

// pushOTLP sends one resource of a signal to otelcol.receiver.otlp.
func (s *storageFixture) pushOTLP(signal, tenant, resource string) {
	s.t.Helper()
	body := fmt.Appendf(nil, `{%q: [%s]}`, otlpResourceFields[signal], resource)
	s.post(storageRequest{path: "/v1/" + signal, contentType: "application/json", tenant: tenant, body: body})
}

// pushAllSignals sends a span, a data point and a log record with the given name.
func (s *storageFixture) pushAllSignals(tenant, name string) {
	s.t.Helper()
	s.pushOTLP("traces", tenant, spanJSON(name))
	s.pushOTLP("metrics", tenant, metricJSON(name))
	s.pushOTLP("logs", tenant, logJSON(name))
}

// otlpReceiverConfig returns a receiver that sends the signals to the component next.
func otlpReceiverConfig(next string, signals ...string) string {
	var output strings.Builder
	for _, signal := range signals {
		fmt.Fprintf(&output, "    %s = [%s.input]\n", signal, next)
	}
	return fmt.Sprintf(`
otelcol.receiver.otlp "in" {
  http {
    endpoint         = sys.env("HOST") + ":23500"
    include_metadata = true
  }
  output {
%s  }
}
`, &output)
}

// otlpExporterConfig returns an exporter that passes the sender's tenant on. A single
// consumer keeps the order of all requests.
func otlpExporterConfig(label string, consumers int) string {
	return fmt.Sprintf(`
otelcol.auth.headers "tenant" {
  header {
    key          = "X-Scope-OrgID"
    from_context = "X-Scope-OrgID"
  }
}

otelcol.exporter.otlphttp %q {
  client {
    endpoint    = "http://" + sys.env("HOST") + ":23100"
    compression = "none"
    auth        = otelcol.auth.headers.tenant.handler
  }
  sending_queue {
    num_consumers = %d
  }
  retry_on_failure {
    initial_interval = "10ms"
    max_interval     = "50ms"
  }
}
`, label, consumers)
}

var otlpQueueConfig = otlpReceiverConfig("otelcol.exporter.otlphttp.out", "traces", "metrics", "logs") + otlpExporterConfig("out", 1)

// writeOTLPQueues leaves each signal with and without a tenant, behind acknowledged requests.
func writeOTLPQueues(s *storageFixture) {
	s.configure(otlpQueueConfig)
	s.start()
	s.pushAllSignals("", "acknowledged")
	s.pushOTLP("traces", "shop", spanJSON("acknowledged"))
	s.waitForItems(4)
	s.backend.setFault(rejectAll)
	for _, name := range []string{"first", "second"} {
		s.pushAllSignals("", name)
		s.pushAllSignals("shop", name+" of shop")
	}
	s.pushOTLP("traces", "bank", spanJSON("first of bank"))
	s.stop()
}

var otlpBatchConfig = otlpReceiverConfig("otelcol.processor.batch.all", "traces") + otlpExporterConfig("out", 10) + `
otelcol.processor.batch "all" {
  timeout = "3s"
  output {
    traces = [otelcol.exporter.otlphttp.out.input]
  }
}
`

// writeOTLPBatch kills divvy while the records of a batch wait for its timeout. They share one
// of ten lanes.
func writeOTLPBatch(s *storageFixture) {
	s.configure(otlpBatchConfig)
	s.backend.setFault(rejectAll)
	s.start()
	for _, name := range []string{"first", "second", "third"} {
		s.pushOTLP("traces", "", spanJSON(name))
	}
	s.kill()
}

// writeOTLPFailing leaves a request of each signal in the quarantine. The delivery of the next
// request of a signal shows that the failing one has left the main queue.
func writeOTLPFailing(s *storageFixture) {
	s.configure(otlpQueueConfig)
	s.backend.setFault(failOn("stuck"))
	s.start()
	for _, name := range []string{"stuck", "acknowledged"} {
		s.pushOTLP("traces", "shop", spanJSON(name))
		s.pushOTLP("metrics", "", metricJSON(name))
		s.pushOTLP("logs", "", logJSON(name))
	}
	s.waitForItems(3)
	s.stop()
}

var otlpBalancerConfig = otlpReceiverConfig("otelcol.exporter.loadbalancing.out", "traces") + `
otelcol.exporter.loadbalancing "out" {
  resolver {
    static {
      hostnames = [sys.env("HOST") + ":25317"]
    }
  }
  sending_queue {
    num_consumers = 1
  }
  retry_on_failure {
    initial_interval = "10ms"
    max_interval     = "50ms"
  }
  protocol {
    otlp {
      client {
        tls {
          insecure = true
        }
      }
    }
  }
}
`

// writeBalancerQueue leaves two spans in the queue of a member, behind an acknowledged span.
func writeBalancerQueue(s *storageFixture) {
	s.configure(otlpBalancerConfig)
	s.start()
	s.pushOTLP("traces", "", spanJSON("acknowledged"))
	s.waitForItems(1)
	s.backend.setFault(rejectAll)
	s.pushOTLP("traces", "", spanJSON("first"))
	s.pushOTLP("traces", "", spanJSON("second"))
	s.stop()
}

// samplerConfig returns a tail sampler that keeps all traces, and an exporter with the label.
func samplerConfig(label, decisionWait string) string {
	return otlpReceiverConfig("otelcol.processor.tail_sampling.all", "traces") + otlpExporterConfig(label, 1) + fmt.Sprintf(`
otelcol.processor.tail_sampling "all" {
  decision_wait = %q
  policy {
    name = "all"
    type = "always_sample"
  }
  output {
    traces = [otelcol.exporter.otlphttp.%s.input]
  }
}
`, decisionWait, label)
}

// writeSamplerQueue kills divvy while its sampler holds two spans. An earlier run has delivered
// another span at its shutdown.
func writeSamplerQueue(s *storageFixture) {
	s.configure(samplerConfig("before", "5m"))
	s.start()
	s.pushOTLP("traces", "", spanJSON("acknowledged"))
	s.stop()
	s.waitForItems(1)
	s.start()
	s.pushOTLP("traces", "", spanJSON("first"))
	s.pushOTLP("traces", "", spanJSON("second"))
	s.kill()
}

// configureFilelog writes a file and configures otelcol.receiver.filelog to read it. The
// receiver recognises a file by its first bytes, so its directory and inode may change.
func configureFilelog(s *storageFixture, label, content string) {
	writeFileWithParents(s.t, s.path("app.log"), []byte(content))
	s.configure(otlpExporterConfig(label, 1) + fmt.Sprintf(`
otelcol.storage.file "positions" { }

otelcol.receiver.filelog "in" {
  include  = [sys.env("DIR") + "/app.log"]
  start_at = "beginning"
  storage  = otelcol.storage.file.positions.handler
  output {
    logs = [otelcol.exporter.otlphttp.%s.input]
  }
}
`, label))
}
